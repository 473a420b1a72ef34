"""What must hold while a replica is in quarantine."""

from e2e.harness.cluster import Failure, fetch, http, wait_for
from e2e.harness.prober import Prober

PIPELINE = 50


def batches(values):
    """Splits a dict into pipelines, so that not every write waits for a sync of its own."""
    items = list(values.items())
    return [dict(items[first:first + PIPELINE]) for first in range(0, len(items), PIPELINE)]


def set_all(client, values):
    for batch in batches(values):
        for key, reply in zip(batch, client.pipeline([("SET", *item) for item in batch.items()])):
            if reply != b"+OK":
                raise Failure(f"SET {key}: {reply!r}")


def says_why(test, cluster, name, reason=""):
    """The process runs, and says everywhere that it does not serve, and what to do."""
    wait_for(f"{name} is in quarantine", lambda: "in quarantine" in fetch(cluster.process(name)["admin"], "/readyz")[1], 20)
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
    for batch in batches(values):
        if client.pipeline([("GET", key) for key in batch]) != list(batch.values()):
            raise Failure(f"the others do not serve the values of {list(batch)}")
        set_all(client, batch)
    wait_for("100 probes", lambda: len(prober.probes) >= 100, 60)
    prober.stop()
    if prober.errors():
        raise Failure(f"clients saw errors: {dict(prober.errors())}")
