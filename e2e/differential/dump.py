"""What DUMP returns: a string as RDB files have it, the version of their format, and a CRC-64 of all before it."""

VERSION = (10).to_bytes(2, "little")
POLYNOMIAL = 0x95AC9329AC4BC9B5
ENCODED = 0xC0  # 8, 16 or 32 bits of an integer, or LZF


def table_entry(byte):
    for _ in range(8):
        byte = byte >> 1 ^ (POLYNOMIAL if byte & 1 else 0)
    return byte


TABLE = [table_entry(byte) for byte in range(256)]


def crc64(data):
    crc = 0
    for byte in data:
        crc = crc >> 8 ^ TABLE[(crc ^ byte) & 0xFF]
    return crc.to_bytes(8, "little")


def take_size(data):
    """A length at the beginning, and what follows it."""
    if data[0] < 0x40:
        return data[0], data[1:]
    if data[0] < 0x80:
        return int.from_bytes(data[:2], "big") & 0x3FFF, data[2:]
    return int.from_bytes(data[1:5], "big"), data[5:]


def unpack(data):
    """LZF."""
    out = bytearray()
    while data:
        control, data = data[0], data[1:]
        if control < 32:
            out += data[:control + 1]
            data = data[control + 1:]
            continue
        length = control >> 5
        if length == 7:
            length, data = length + data[0], data[1:]
        start = len(out) - ((control & 31) << 8 | data[0]) - 1
        data = data[1:]
        for at in range(start, start + length + 2):
            out.append(out[at])
    return bytes(out)


def decode(payload):
    """The value; None if the payload is damaged."""
    if payload[-10:-8] != VERSION or crc64(payload[:-8]) != payload[-8:]:
        return None
    data = payload[1:-10]
    if data[0] < ENCODED:
        return take_size(data)[1]
    if data[0] < ENCODED + 3:
        return b"%d" % int.from_bytes(data[1:], "little", signed=True)
    return unpack(take_size(take_size(data[1:])[1])[1])
