"""The comparisons with Redis excuse nothing that docs/differences.md lacks."""

import pathlib
import re
import unittest

from e2e.differential import page
from e2e.differential.differences import DIFFERENCES


class PageTest(unittest.TestCase):
    def test_the_row_of_each_excuse_names_its_commands(self):
        for difference in DIFFERENCES:
            words = set(re.findall(r"[A-Z][A-Z_-]+", page.rows().get(difference.title, "")))
            for command in difference.rows:
                needed = {"HELP"} if command.endswith("|help") else set(command.upper().split("|"))
                self.assertLessEqual(needed, words, f"the row {difference.title!r} lacks {command}")

    def test_the_other_comparisons_name_rows_that_exist(self):
        sources = "".join(path.read_text() for path in pathlib.Path(page.__file__).parent.glob("*_test.py"))
        titles = set(re.findall(r'listed\("([^"]+)"', sources))
        self.assertTrue(titles)
        self.assertLessEqual(titles, page.rows().keys())

    def test_an_excuse_without_a_row_is_refused(self):
        self.assertRaises(LookupError, page.listed, "No such difference", None)


if __name__ == "__main__":
    unittest.main()
