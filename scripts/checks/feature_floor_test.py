#!/usr/bin/env python3
"""Tests of feature_floor.py, each on a small tree."""

import pathlib
import tempfile
import unittest

import feature_floor

COMPARES = "if (level < kOldLevel) return;\n"


def floor(meta, groups):
    return {feature_floor.FLOOR_HEADER: f'inline constexpr FeatureVersions kFloor{{.meta = {meta}, .groups = {groups}, .release = "x"}};'}


def constants(**versions):
    return "".join(f"inline constexpr uint32_t {name} = {version};\n" for name, version in versions.items())


def errors_of(files, exempt=()):
    headers = {"pkg/base/levels.h": constants(kOldLevel=3, kLastLevel=15, kNextLevel=16),
               "pkg/meta/levels.h": constants(kMetaLastLevel=8, kMetaNextLevel=9)}
    with tempfile.TemporaryDirectory() as name:
        root = pathlib.Path(name)
        for path, text in (floor(8, 15) | headers | files).items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text)
        return feature_floor.check(root, exempt)


class FeatureFloorTest(unittest.TestCase):
    def test_each_form_of_comparison_is_refused(self):
        for code in (COMPARES, "level >= kLastLevel", "meta::kMetaLastLevel <= level", "level != kdb::kOldLevel", "AnyBelow(kOldLevel, groups)",
                     "IsAtLeast(view, kOldLevel)", "catalog.apply_level() >= 2", "apply_level_ < 15", "14 < stats().apply_level",
                     "LevelOf(state->catalog()) == 7", "ViewOf(gid).level > 1", "constexpr uint32_t kMine = kOldLevel; a > kMine",
                     'Log("http://a"); a < kOldLevel', "c == '\"' && a < kOldLevel && d == '\"'"):
            with self.subTest(code):
                (error,) = errors_of({"pkg/p/a.cc": f"/* Two\nlines. */\n{code}"})
                self.assertIn("pkg/p/a.cc:3: compares with feature version", error)

    def test_a_comparison_may_span_lines(self):
        self.assertIn("operator/a.h:2:", errors_of({"operator/a.h": "return level >=\n    kOldLevel;"})[0])

    def test_newer_versions_and_other_uses_are_allowed(self):
        for code in ("level < kNextLevel", "level < kMetaNextLevel", "apply_level() >= 16", "apply_level() > 0", "level < kFloor.groups",
                     "Import{.level = kOldLevel}", "table.level == 1", "std::array<int, kOldLevel> a", "a < kOldLevels", f"// {COMPARES}",
                     'Log("a < kOldLevel")'):
            self.assertEqual(errors_of({"pkg/p/a.cc": code}), [], code)

    def test_the_floor_comes_from_its_header(self):
        files = {"cmd/a.cc": "a < kNextLevel;\nb < kMetaNextLevel;"}
        self.assertEqual(len(errors_of(files | floor(8, 16))), 1)
        self.assertEqual(len(errors_of(files | floor(9, 16))), 2)

    def test_apply_and_tests_are_exempt(self):
        files = dict.fromkeys(("pkg/kv/a.cc", "pkg/testing/a.cc", "pkg/p/a_test.h", "pkg/p/a_fuzz.cc"), COMPARES)
        self.assertEqual(errors_of(files, ("pkg/kv/",)), [])

    def test_the_check_fails_if_its_sources_have_moved(self):
        self.assertIn("there is no pkg/gone/", errors_of({}, ("pkg/gone/",))[0])
        self.assertIn("cannot read kFloor", errors_of({feature_floor.FLOOR_HEADER: ""})[0])
        self.assertIn("no header defines", errors_of(floor(0, 0))[0])


if __name__ == "__main__":
    unittest.main()
