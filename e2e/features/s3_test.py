"""The verbs of kdb-backup against a real S3 server: over HTTPS with a private CA, with listings of several pages, with requests that
fail, with wrong settings, and with a store that hangs or is gone while the archive runs.
"""

import collections
import contextlib
import datetime
import itertools
import json
import socket
import time

from e2e.harness import instrumented, run
from e2e.harness.backups import EmptyServers, Tool, expect_keys, fill, keys_of, rest_of, run_all
from e2e.harness.cluster import Failure, free_ports, metric, wait_for
from e2e.harness.s3_relay import Fault, Relay
from e2e.harness.seaweed import BUCKET, KEY_ID, SECRET, Seaweed
from e2e.harness.two_groups import OK, CheckingClient, expect, slot_of, two_groups

PREFIX = "site a/prüf+1"  # signatures and listings must encode it
STRAYS = 1100  # more than a page
WRITES = 100


class S3Tool(Tool):
    """Talks HTTPS to the server, unless --s3-endpoint names the relay."""

    def __init__(self, test, weed, cluster):
        super().__init__(test, weed.url(PREFIX), ",".join(p["address"] for p in cluster.processes("meta")))
        self.env = dict(weed.env, **{name: self.env[name] for name in ("KDB_STORE", "KDB_META", "TMPDIR")})

    def finish(self, process, code=0, words=""):
        output = super().finish(process, code, words)
        expect(f"the output of {process.args} has the secret", SECRET in output, False)
        return output

    def create(self, *args):
        self.run("create", "--report", "report.json", *args)
        return json.loads((self.test.work / "report.json").read_text())


def credentials(test, name, key_id, secret):
    """Returns the flag for a directory like that of a mounted Secret."""
    (folder := test.work / name).mkdir()
    (folder / "AWS_ACCESS_KEY_ID").write_text(f"{key_id}\n")
    (folder / "AWS_SECRET_ACCESS_KEY").write_text(f"{secret}\n")
    return f"--s3-credentials={folder}"


def expect_restored(test, tool, source, name, *flags):
    with EmptyServers(test, name, (1,)) as target:
        tool.run("restore", *target.flags, *flags)
        with target.client() as client:
            expect_keys(name, keys_of(client), keys_of(source))
            expect("scripts, functions, settings and users", rest_of(client), rest_of(source))


def wrong_settings(test, tool, weed):
    cases = (("SignatureDoesNotMatch", *weed.flags, credentials(test, "wrong-secret", KEY_ID, SECRET + "x")),
             ("InvalidAccessKeyId", *weed.flags, credentials(test, "wrong-id", "NOBODY", SECRET)),
             ("NoSuchBucket", *weed.flags, "--store", "s3://mistyped/prefix"),
             ("must not name the bucket", "--s3-endpoint", f"{weed.plain_endpoint}/{BUCKET}"),  # tidb#46946
             ("--s3-cacert names a private CA", "--s3-endpoint", weed.endpoint),
             # The certificate is for 127.0.0.1 only.
             ("subject name", "--s3-endpoint", weed.endpoint.replace("127.0.0.1", "localhost"), "--s3-cacert", weed.ca))
    for (words, *flags), verb in itertools.product(cases, ("create", "list")):
        start = time.monotonic()
        tool.refused(words, verb, *flags)
        if (seconds := time.monotonic() - start) > instrumented.seconds(10):
            raise Failure(f"{verb} took {seconds:.1f} s to say {words}")
    expect("the bucket", weed.keys(), [])


def paged_listings(test, tool, weed, relay, source):
    """Pieces that no backup names come first in each listing, and push the real ones to the second page."""
    weed.await_writes()
    first = tool.create(*weed.flags)
    weed.put_many(f"{PREFIX}/{first['cluster']}/pieces/0/", STRAYS)
    source.check("SET between backups", OK)
    second = tool.create(*weed.flags, credentials(test, "secret", KEY_ID, SECRET))
    listed = tool.run("list", *weed.flags)
    expect(listed, [listed.count(backup["backup"]) for backup in (first, second)], [1, 1])
    tool.run("verify", "--s3-endpoint", relay.endpoint)
    expect("a second page was read", any("continuation-token=" in path for _, path, _ in relay.seen), True)

    tool.finish(tool.start("prune", "--keep", "0s", "--grace", "0s", *weed.flags), 0, f"deleted backup {first['backup']}")
    names = [key.removeprefix(f"{PREFIX}/{first['cluster']}/") for key in weed.keys()]
    expect("what prune left", [name for name in names if name.startswith(("pieces/0/", "backups/"))], [f"backups/{second['backup']}"])
    tool.run("verify", "--deep", *weed.flags)
    expect_restored(test, tool, source, "over-https", *weed.flags)


def retries(test, tool, weed, relay, source):
    """Each kind of fault hits each kind of request once. The next attempt at a request always gets through."""
    anywhere = [Fault.BUSY, Fault.THROTTLED, Fault.CLOSED, Fault.UNANSWERED]
    left = {"write": [Fault.DAMAGED, *anywhere], "list": [Fault.CUT, *anywhere], "read": [Fault.CUT, *anywhere], "delete": anywhere[::-1]}
    attempts = collections.Counter()

    def rule(method, path):
        faults = left[{"PUT": "write", "DELETE": "delete"}.get(method, "list" if "list-type" in path else "read")]
        attempts[method, path] += 1
        return faults.pop(0) if faults and attempts[method, path] % 2 else None

    relay.set(rule)
    source.check("SET before retries", OK)
    cluster_id = tool.create("--full", "--s3-endpoint", relay.endpoint)["cluster"]
    weed.put_many(f"{PREFIX}/{cluster_id}/pieces/0/", len(anywhere))  # so that prune has enough to delete
    tool.run("prune", "--keep", "0s", "--grace", "0s", "--s3-endpoint", relay.endpoint)
    expect_restored(test, tool, source, "with-retries", "--s3-endpoint", relay.endpoint)
    expect("faults that hit no request", [(kind, faults) for kind, faults in left.items() if faults], [])
    relay.set()


def outages(test, tool, weed, relay, source):
    address = f"127.0.0.1:{free_ports()}"

    def archive_metric(name):
        if archive.poll() is not None:
            raise Failure(f"the archive ended: {archive.stdout.read()}")
        return metric(address, f"kdb_backup_{name}")

    def catch_up():
        now = time.time() + 0.1
        wait_for("a later window", lambda: archive_metric("window_end_timestamp_seconds") > now, 60, step=0.1)

    def write(name):
        """Writes to both groups, one command at a time. Returns True."""
        for n in range(WRITES):
            source.check(f"SET {name}{n} {n}", OK)
        test.add(writes_during_outages=WRITES)
        return True

    archive = tool.start("archive", "--interval", "1s", "--http", address, "--s3-endpoint", relay.endpoint)
    catch_up()
    # The store stays as it is until the writes are done, so a write that waited for it would time out.
    relay.set(lambda method, path: Fault.HELD)
    wait_for("an upload that hangs", lambda: write("hanging") and any(method == "PUT" or "/marks/" in path for method, path, _ in relay.seen),
             60, step=0.2)
    write("hung")
    errors = archive_metric("archive_errors_total")
    relay.set(lambda method, path: Fault.CLOSED)
    wait_for("a counted error", lambda: write("going") and archive_metric("archive_errors_total") > errors, 60, step=0.5)
    write("gone")
    relay.set()
    catch_up()
    expect("gaps", archive_metric("archive_gaps_total"), 0)
    archive.terminate()
    tool.finish(archive)
    tool.run("verify", *weed.flags)
    expect_restored(test, tool, source, "after-outages", *weed.flags)


def long_waits(test, tool, weed, relay, source):
    """An outage outlasts the first six attempts of a backup, and a restarted archive waits as long for its first listing."""
    with Relay(weed.ports["s3.port"]) as held:
        held.set(lambda method, path: Fault.HELD)
        archive = tool.start("archive", "--interval", "1s", "--s3-endpoint", held.endpoint)
        wait_for("the archive's first request", lambda: held.seen, 60, step=0.1)
        meanwhile = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=3)
        attempts = collections.Counter()

        def rule(method, path):
            attempts[path] += method == "PUT"
            if method == "PUT" and max(attempts.values()) <= 6:
                return Fault.BUSY
            return Fault.DENIED if method == "DELETE" else None

        relay.set(rule)
        output = tool.run("create", "--full", "--keep", "0s", "--s3-endpoint", relay.endpoint)
        for words in ("waiting up to 10 minutes", "the backup is complete, but prune failed"):
            expect(output, words in output, True)
        held.set()
        archive.terminate()
        tool.finish(archive)
    tool.run("verify", "--deep", "--at", meanwhile.isoformat(), *weed.flags)
    weed.put_many(f"{PREFIX}/{tool.create(*weed.flags)['cluster']}/pieces/0/", 1)
    relay.set(lambda method, path: Fault.DENIED if method == "DELETE" else None)
    tool.run("prune", "--keep", "1d", "--grace", "0s", "--report", "report.json", "--s3-endpoint", relay.endpoint)
    report = json.loads((test.work / "report.json").read_text())
    expect(report, report["pruneError"].startswith("the store refused to delete"), True)
    relay.set(lambda method, path: Fault.MOVED)
    tool.refused("the bucket is in elsewhere-1", "list", "--s3-endpoint", relay.endpoint)


def s3(test):
    with contextlib.ExitStack() as stack:
        weed = stack.enter_context(Seaweed(test.work / "seaweed", https=True))
        relay = stack.enter_context(Relay(weed.ports["s3.port"]))
        cluster = stack.enter_context(two_groups(test, set(range(512, 1024)) - {slot_of("near")}))
        source = stack.enter_context(CheckingClient(cluster))
        fill(source, 200)
        # libcurl asks before it sends a body of more than 1 MiB.
        run_all(source, [("SET", "large", test.random.randbytes(2 << 20))])
        tool = S3Tool(test, weed, cluster)

        # This port refuses connections. The attempts take seconds, so they run beside the rest.
        refusing = stack.enter_context(socket.socket())
        refusing.bind(("127.0.0.1", 0))
        giving_up = tool.start("list", "--s3-endpoint", f"http://127.0.0.1:{refusing.getsockname()[1]}")

        wrong_settings(test, tool, weed)
        for scene in (paged_listings, retries, outages, long_waits):
            test.say(scene.__name__)
            scene(test, tool, weed, relay, source)
        tool.finish(giving_up, 1, "attempts)")


run(s3)
