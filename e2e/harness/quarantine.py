"""What must hold while a replica is in quarantine."""

from e2e.harness.cluster import Failure, http, wait_for
from e2e.harness.prober import Prober


def says_why(test, cluster, name, reason=""):
    """The process runs, and says everywhere that it does not serve, and what to do."""
    wait_for(f"{name} is in quarantine", lambda: "in quarantine" in http(cluster.process(name)["admin"], "/readyz")[1], 20)
    wait_for(f"{name}'s metric tells", lambda: cluster.metric(name, "kdb_quarantined") == 1, 20)
    wait_for(f"{name}'s log tells", lambda: "is in quarantine" in cluster.last_log(name, 50), 20)
    status, said = http(cluster.process(name)["admin"], "/readyz")
    test.say(f"{name}: {said}")
    if status == 200 or reason not in said or "kdbctl member replace" not in said:
        raise Failure(f"{name}'s readiness does not say why or what to do: {status} {said}")
    if http(cluster.process(name)["admin"], "/livez")[0] != 200:
        raise Failure(f"{name} is not alive")
    told = [m for m in cluster.members() if m["name"] == name]
    if not told or told[0]["role"] != "quarantined" or "kdbctl member replace" not in told[0]["trouble"]:
        raise Failure(f"kdbctl status does not tell: {told}")


def others_serve(cluster, client, values):
    prober = Prober(cluster.port)
    prober.start()
    for key, value in values.items():
        if client.run("GET", key) != value or client.run("SET", key, value) != b"+OK":
            raise Failure(f"{key} is not served by the others")
    prober.stop()
    if prober.errors():
        raise Failure(f"clients saw errors: {dict(prober.errors())}")
