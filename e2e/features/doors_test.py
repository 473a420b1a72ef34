"""Who gets in by default: doors.sh on a standalone and on the demo, a first import, old directories, and a public address."""

import os
import pathlib
import shutil
import subprocess

from e2e.harness import Skip, missing, namespaces, run
from e2e.harness.cluster import Cluster, Failure, free_ports, wait_for
from e2e.harness.deployment import Deployment, kill, start
from e2e.harness.standalone import Standalone
from e2e.harness.two_groups import OK, expect

DOORS = pathlib.Path(__file__).with_name("doors.sh")
PASSWORD = "doors-password"
STRANGER = {"user": 65534, "group": 65534, "extra_groups": []}
PUBLIC = "192.0.2.1"  # only the test's own network has it
ONE_STRING = b"REDIS0003\0\3old\4data\xff"


def output_of(*argv, **options):
    done = subprocess.run([str(word) for word in argv], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=60, check=False, **options)
    return done.stdout.strip()


def expect_in(what, text, part):
    if part not in text:
        raise Failure(f"{what}: no {part!r} in {text!r}")


def try_doors(test, data, password, **ports):
    variables = {name.upper(): " ".join(map(str, numbers)) for name, numbers in ports.items()}
    variables |= {"DATA": str(data), "PASSWORD": password, "PATH": f"{test.build / 'bin'}:{os.environ['PATH']}"}
    for role, identity in (("owner", {}), ("stranger", STRANGER)):
        done = subprocess.run(["bash", "-s", role], input=DOORS.read_text(), env=os.environ | variables, cwd="/", capture_output=True,
                              text=True, timeout=180, check=False, **identity)
        if done.returncode != 0:
            raise Failure(f"{data.name}: {done.stdout}{done.stderr}")


def try_standalone(test, node):
    base = node.state()["internal_port"]
    try_doors(test, node.dir, PASSWORD, client=[node.port], kv_api=[base + 10], meta=[base + 20], kv=[base + 30],
              http=[base, base + 40, base + 50, base + 60])


def open_to_others(directory):
    return [path for path in directory.rglob("*") if path.stat().st_mode & 0o007]


def standalone(test, port):
    # This kdb-backup first knocks at the port that it is to import through, and at meta's.
    programs = test.work / "programs"
    programs.mkdir()
    for name in ("kdb-meta", "kdb-kv", "kdb-proxy"):
        (programs / name).symlink_to(test.build / "bin" / name)
    (programs / "kdb-backup").write_text(f"""#!/bin/sh
port=${{2##*:}}
redis-cli -p "$port" dbsize
"{test.build}/bin/kdbctl" --meta 127.0.0.1:$((port + 10)) user list && echo "root got in"
setpriv --reuid 65534 "{test.build}/bin/kdbctl" --meta 127.0.0.1:$((port + 10)) --timeout 1 user list
exec "{test.build}/bin/kdb-backup" "$@"
""")
    (programs / "kdb-backup").chmod(0o755)
    (test.work / "node").mkdir()
    (test.work / "node/dump.rdb").write_bytes(ONE_STRING)

    with Standalone(test, "node", port, "--binaries", programs, env={"KDB_PASSWORD": PASSWORD}) as node:
        for part in ("NOAUTH", "root got in", "only root and its own user"):
            expect_in("the callers during the import", node.output(), part)
        expect("the imported key", node.run(["AUTH", PASSWORD], ["GET", "old"]), [OK, b"data"])
        try_standalone(test, node)
        expect("the new files that are open to others", open_to_others(node.dir), [node.dir / "dump.rdb"])

    # Earlier releases left their files like this.
    shutil.copytree(node.dir / "kv", node.dir / "unfinished-1/kv")
    subprocess.run(["chmod", "-R", "o+rX", node.dir], check=True)
    with Standalone(test, "node", port, env={"KDB_PASSWORD": PASSWORD}) as node:
        try_standalone(test, node)
        expect("the mode of the directory that the user chose", node.dir.stat().st_mode & 0o777, 0o755)
        with node.client() as admin, node.client() as idle:
            expect("a login", admin.run("AUTH", PASSWORD), OK)
            expect("without a login", idle.run("GET", "old")[:7], b"-NOAUTH")
            for rule, reply in (("nopass", b"data"), (">" + PASSWORD, b"-NOAUTH")):
                expect(f"the rule {rule}", admin.run("ACL", "SETUSER", "default", rule), OK)
                expect(f"without a login, after {rule}", idle.run("GET", "old")[:7], reply)


def demo(test):
    with Cluster(test.build, test.work / "demo") as cluster:
        def ports(*offsets):
            return [cluster.port + offset for offset in offsets]

        try_doors(test, cluster.dir, "", client=ports(0), kv_api=ports(10), meta=ports(20, 21, 22), kv=ports(30, 31, 32),
                  http=ports(40, 50, 51, 52, 60, 61, 62))


def user_namespace(test, port):
    """In this namespace, the server's own user has the same number as all users outside."""
    wrapper = ["unshare", "--map-user=65534", "--map-group=65534"]
    if output_of(*wrapper, "id", "-u") != "65534":
        print("left out: a server in a user namespace, which this machine does not allow")
        return
    log, address = test.work / "mapped.log", f"127.0.0.1:{port}"
    argv = [*wrapper, test.build / "bin/kdb-meta", f"--data-dir={test.work}/mapped", f"--listen={address}", "--admin-listen=127.0.0.1:0"]
    with log.open("w") as output, subprocess.Popen(argv, stdout=output, stderr=output) as server:
        def is_refused():
            output_of(test.build / "bin/kdbctl", "--meta", address, "--timeout", 1, "status", cwd="/", **STRANGER)
            return "like everybody outside this user namespace" in log.read_text()

        try:
            wait_for("the refusal of a user outside the namespace", is_refused, 30)
        finally:
            server.kill()


def ask_from_outside(port, *command):
    return output_of("redis-cli", "-h", PUBLIC, "-p", port, *command)


def protected_standalone(test, port):
    with Standalone(test, "public", port, "--bind", PUBLIC) as node:
        expect_in("the log", node.output(), "protected mode refuses other machines")
        expect_in("a client", ask_from_outside(port, "ping"), "DENIED")
        expect("health", node.healthy(), True)
    with Standalone(test, "public", port, "--bind", PUBLIC, "--protected-mode", "no"):
        expect("without protected mode", ask_from_outside(port, "ping"), "PONG")


def public_cluster(test, kv_api):
    for program, flags in (("kdb-meta", []), ("kdb-kv", ["--meta=127.0.0.1:1"])):
        for host in (PUBLIC, "0.0.0.0", ""):
            text = output_of(test.build / "bin" / program, f"--data-dir={test.work}/never", f"--listen={host}:{kv_api}", *flags)
            expect_in(f"{program} on {host!r}", text, "add `tls: off`")
    expect("a directory after the refusals", (test.work / "never").exists(), False)

    cluster = Deployment(test)
    meta, proxy = cluster.meta[0], cluster.proxies[0]
    meta.listen, proxy.listen = f":{meta.port}", f":{proxy.port}"
    meta.flags.append("--tls=off")
    proxy.flags.append(f"--kv-listen=:{kv_api}")

    def get(*login):
        return output_of(test.build / "bin/kdbctl", "--proxy", f"{PUBLIC}:{kv_api}", *login, "get", "k")

    with cluster:
        # This server is started as the operator of 0.10.0 starts it without TLS.
        pod = cluster.server("kv", "pod")
        pod.listen, pod.wrapper = f":{pod.port}", ["env", "KUBERNETES_SERVICE_HOST=127.0.0.1", f"KDB_ADMIN={proxy.admin}"]
        start([pod])
        cluster.ctl("shard", "join", 1, f"{PUBLIC}:{pod.port}")
        cluster.ctl("shard", "move", 1, "0-1023")
        expect_in("another user with tls: off", output_of(*cluster.argv("status"), cwd="/", **STRANGER), "leader")
        with cluster.client() as local:
            expect("a client on loopback", local.run("SET", "k", "v"), OK)
            for command in (["get", "k"], ["acl", "setuser", "default", ">mine"], ["auth", "default", "x"]):
                expect_in(f"{command} from outside", ask_from_outside(proxy.port, *command), "DENIED")
            expect_in("the KV API from outside", get(), "DENIED")
            expect("a password", local.run("ACL", "SETUSER", "default", ">" + PASSWORD), OK)

        # The new proxy learns of the password only from the catalog.
        kill([proxy])
        start([proxy])
        expect("a login from outside", ask_from_outside(proxy.port, "--no-auth-warning", "-a", PASSWORD, "get", "k"), "v")
        expect_in("without the password", ask_from_outside(proxy.port, "get", "k"), "NOAUTH")
        expect("the KV API with the password", get("--password", PASSWORD), "v")


def doors(test):
    if os.geteuid() != 0 or not namespaces.inside():
        raise Skip("root and a network namespace are needed")
    if not shutil.which("redis-cli"):
        raise missing("redis-cli")
    os.umask(0o022)
    if output_of("sh", "-c", 'test -x "$0" && test -x "$1" && echo open', test.build / "bin/kdbctl", test.work, cwd="/", **STRANGER) != "open":
        raise Skip("other users cannot reach the build directory")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", f"{PUBLIC}/32", "dev", "lo"], check=True)
    port = free_ports(1)
    standalone(test, port)
    demo(test)
    user_namespace(test, port)
    protected_standalone(test, port)
    public_cluster(test, port)


if __name__ == "__main__":
    namespaces.enter("net")
    run(doors)
