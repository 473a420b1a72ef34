"""The verdict of a soak run, and its plot."""

import unittest
from xml.etree import ElementTree

from e2e.soak import plot, verdict


def problems(*values: float) -> list[str]:
    return verdict.problems({"files": values})


class VerdictTest(unittest.TestCase):
    def test_a_figure_may_grow_by_a_quarter(self) -> None:
        self.assertEqual(problems(100, 100, 100, 100, 125, 125, 125), [])
        self.assertEqual(problems(100, 100, 100, 100, 126, 126, 126), ["files: grew from 100.0 to 126.0"])

    def test_a_figure_may_fall(self) -> None:
        self.assertEqual(problems(*range(10, 0, -1)), [])

    def test_the_first_cycle_does_not_count(self) -> None:
        self.assertEqual(problems(1, *[100] * 9), [])
        self.assertTrue(problems(1000, *range(100, 190, 10)))

    def test_a_peak_in_every_third_cycle_is_flat(self) -> None:
        for cycles in range(7, 13):
            self.assertEqual(problems(*([10, 10, 90] * 4)[:cycles]), [])

    def test_a_short_run_is_not_judged(self) -> None:
        self.assertEqual(problems(1, 2, 4, 8, 16, 32), [])

    def test_a_figure_that_is_always_zero_fails(self) -> None:
        self.assertEqual(problems(0, 0), ["files: not measured"])

    def test_the_plot_marks_what_has_grown(self) -> None:
        image = ElementTree.fromstring(plot.svg({"a < b": [5] * 10, "leak": range(10), "one cycle": [0]}))
        self.assertEqual([line.get("class") for line in image.findall(".//{*}polyline")], ["flat", "grown", "flat"])

    def test_only_a_follower_may_enter_its_reserve(self) -> None:
        leads, follows, full = "leader of group 1 in term 2\n", "follower of group 1 in term 3, leader 2\n", "the disk is full: all writes are refused\n"
        self.assertEqual(verdict.failed_writes(leads + follows + full + leads), set())
        self.assertEqual(verdict.failed_writes(follows + leads + full + follows), {"refused all writes as the leader"})
        self.assertEqual(verdict.failed_writes(follows + "No space left on device"), {"logged 'No space left on device'"})


if __name__ == "__main__":
    unittest.main()
