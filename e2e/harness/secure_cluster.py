"""A cluster with certificates from `kdbctl certs`, whose TLS settings can change between restarts."""

import pathlib
import signal
import ssl
import subprocess
from typing import Any

from e2e.harness import Test
from e2e.harness.cluster import Cluster, Failure, http

KINDS = ("meta", "kv", "proxy")


class SecureCluster(Cluster):
    def __init__(self, test: Test, name: str = "cluster", tls: str = "require", client_tls: str = "optional", **options: Any) -> None:
        super().__init__(test.build, test.work / name, **options)
        self.certs = test.work / f"{name}.certs"
        self.ca = self.certs / "ca.crt"
        self.client_tls = client_tls
        self.ctl_flags: list[str] = []
        self.run_certs("issue")
        self.configure(tls)
        self.demo_flags = [*self.ctl_flags, *(f"--{kind}-flag=--config={self._config(kind)}" for kind in KINDS)]

    def run_certs(self, verb: str) -> None:
        result = subprocess.run([self.build / "bin" / "kdbctl", "certs", verb, self.certs], capture_output=True, text=True, check=False)
        if result.returncode != 0:
            raise Failure(f"kdbctl certs {verb}: {result.stderr.strip()}")

    def configure(self, tls: str, meta_settings: str = "") -> None:
        """Takes effect at each server's next start, and at once for kdbctl."""
        more = {"meta": meta_settings, "kv": "", "proxy": f"client-tls: {self.client_tls}\nclient-tls-dir: {self.certs / 'clients'}\n"}
        for kind in KINDS:
            self._config(kind).write_text(f"tls: {tls}\ntls-dir: {self.certs / kind}\n{more[kind]}")
        self.ctl_flags = ["--tls-dir", str(self.certs / "admin")] if tls in ("dial", "require") else []

    def ctl_argv(self, *args: str) -> list[Any]:
        return super().ctl_argv(*self.ctl_flags, *args)

    def roll(self, *kinds: str) -> None:
        """Restarts the servers of these kinds one by one."""
        for name in (name for kind in kinds for name in self.names(kind)):
            self.wait_restarted(self.signal([name], signal.SIGTERM))
            self.wait_ready()

    def fingerprints(self, name: str, kind: str, use: str = "cluster") -> set[str]:
        """Returns the certificates that a server has loaded; `kind` is own or ca."""
        lines = http(self.process(name)["admin"], "/metrics", timeout=10)[1].splitlines()
        return {line.split('fingerprint="')[1][:64] for line in lines
                if line.startswith("kdb_tls_certificate_info{") and f'kind="{kind}"' in line and f'use="{use}"' in line}

    def client_context(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.ca)

    def _config(self, kind: str) -> pathlib.Path:
        return self.dir.with_name(f"{self.dir.name}.{kind}.yaml")
