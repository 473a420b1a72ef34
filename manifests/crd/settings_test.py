#!/usr/bin/env python3
"""settings_test.py KDB-KV KDB-META KDB-PROXY: checks that spec.config takes each program's settings, and no others."""

import pathlib
import re
import subprocess
import sys

import yaml

CRD = pathlib.Path(__file__).parent / "kdbclusters.yaml"
# The operator sets these, or they make no sense for all pods at once.
NOT_FOR_USERS = {"accept-data-loss", "admin-listen", "cluster", "config", "data-dir", "help", "instance", "kv", "kv-listen", "listen",
                 "meta", "password-file", "proxy-admin", "version", "tls", "tls-dir", "tls-domain", "client-tls", "client-tls-dir",
                 "extra-password-file", "protected-mode"}


def settings_of(program):
    text = subprocess.run([program, "--help"], check=True, stdout=subprocess.PIPE, text=True).stdout
    return set(re.findall(r"^ +(?:-\w,)?--([a-z-]+)", text, re.MULTILINE)) - NOT_FOR_USERS


def check(name, schema, program):
    rule, = schema["x-kubernetes-validations"]
    settings = settings_of(program)
    in_rule = set(re.findall(r"'([a-z-]+)'", rule["rule"]))
    in_message = set(re.split(r",\s+", rule["message"].split(": ")[1]))
    errors = [f"spec.config.{name}: the rule lacks {missing}" for missing in sorted(settings - in_rule)]
    errors += [f"spec.config.{name}: {program} has no {extra}" for extra in sorted(in_rule - settings)]
    if in_message != in_rule:
        errors.append(f"spec.config.{name}: rule and message differ in {sorted(in_message ^ in_rule)}")
    return errors


def main():
    spec = yaml.safe_load(CRD.read_text())["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
    config = spec["properties"]["config"]["properties"]
    errors = []
    for name, program in zip(("kv", "meta", "proxy"), sys.argv[1:], strict=True):
        errors += check(name, config[name], program)
    print("\n".join(errors) if errors else "settings: the CRD has those of all programs")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
