#!/usr/bin/env python3
"""Spring Session's indexed repository survives killed leaders and moving slots: spring/SpringSessions.java."""

import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "faults"))  # harness, cluster

import disturbance
import harness
import packages

PROGRAM = pathlib.Path(__file__).resolve().with_name("spring") / "SpringSessions.java"


def main(test):
    classes = packages.java(test, "spring")
    disturbance.run_jobs(test, database=1, producer=["java", *packages.JVM_FOR_SECONDS, "-cp", classes, PROGRAM])


if __name__ == "__main__":
    harness.run(main)
