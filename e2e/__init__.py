"""Tests and benchmarks on real processes. Run one from the repository's root: python3 -m e2e.faults.kill_test --help"""
