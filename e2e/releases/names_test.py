"""names.txt takes only the names that the manual shows."""

import unittest

from e2e.releases import names

MANUAL = """### kdbctl member list
| `--meta LIST` | Meta servers (env KDB_META_SERVERS) |
| `log-cache` | Run `make test-full` |
| `storage.size` | Size |
| `kdb_ready` | gauge | Ready |
| `kdb_raft_flushes_total` | counter | Flushes. **Unstable** |
"""


class NamesTest(unittest.TestCase):
    def test_shown_names_and_json_keys_stay(self):
        for name in ("kdbctl member list", "kdbctl member list --meta", "kdb-kv --log-cache", "variable KDB_META_SERVERS", "make test-full",
                     "KDBCluster spec.shards.storage.size", "metric kdb_ready", "rpc KV.Get", "json kdbctl leader"):
            self.assertTrue(names.is_shown(name, MANUAL), name)

    def test_other_names_and_unstable_metrics_leave(self):
        for name in ("kdbctl list", "kdbctl member list --met", "kdb-kv --log", "variable KDB_META", "make test", "chart eraftkdb podLabels",
                     "metric kdb_raft_flushes_total", "metric kdb_gone", "rpc Meta.Join"):
            self.assertFalse(names.is_shown(name, MANUAL), name)


if __name__ == "__main__":
    unittest.main()
