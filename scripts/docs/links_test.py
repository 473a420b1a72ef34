#!/usr/bin/env python3
"""Unit tests of links.py."""

import pathlib
import tempfile
import unittest

import links


class LinksTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = pathlib.Path(folder.name)

    def write(self, name: str, text: str) -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def errors(self, *chosen: str) -> list[str]:
        return links.check(self.root, list(chosen))[1]

    def test_links_that_lead_somewhere(self) -> None:
        self.write("README.md", "# Top\n[a](docs/a.md), [b](docs/a.md#the-b-c), [folder](docs), [here](#top)\n\n[d]: docs/a.md\n")
        self.write("docs/a.md", "## The `b`, *c*\n[up](../README.md#top) [out](https://example.com/none) ![image](a.md)\n")
        self.assertEqual(links.check(self.root, []), (7, []))

    def test_links_that_lead_nowhere(self) -> None:
        self.write("README.md", "[a](gone.md)\n[b](#gone)\n[c](docs/a.md#gone)\n\n[d]: gone.txt\n")
        self.write("docs/a.md", "# A\n")
        self.assertEqual(self.errors(), ["README.md: gone.md: no such file", "README.md: #gone: no such heading",
                                         "README.md: docs/a.md#gone: no such heading", "README.md: gone.txt: no such file"])

    def test_code_has_neither_links_nor_headings(self) -> None:
        self.write("README.md", "```\n# a\n[a](gone.md)\n```\n`[b](gone.md)` [a](#a)\n")
        self.assertEqual(self.errors(), ["README.md: #a: no such heading"])

    def test_repeated_headings(self) -> None:
        self.assertEqual(links.anchors("# A\n# A\n## A\n# B\n"), {"a", "a-1", "a-2", "b"})

    def test_only_the_chosen_pages(self) -> None:
        self.write("README.md", "[a](gone.md)\n")
        self.write("docs/a.md", "[a](gone.md)\n")
        self.write("build/a.md", "[a](gone.md)\n")
        self.assertEqual(self.errors("docs"), ["docs/a.md: gone.md: no such file"])
        self.assertEqual(len(self.errors()), 2)

    def test_links_in_messages(self) -> None:
        self.write("docs/a.md", "# Lost nodes\n")
        self.write("pkg/a/a.cc", '// docs/comment.md\nf("see docs/"\n  "a.md#gone.", "s3://b (docs/a.md#lost-"\n  "nodes)");\n')
        self.write("cmake/packaging/a.service.in", "Documentation=file:@doc@/docs/unit.md\n")
        self.assertEqual([error.removeprefix(f"{self.root}/") for error in links.check_messages(self.root)],
                         ["pkg/a/a.cc: docs/a.md#gone: no such heading", "cmake/packaging/a.service.in: docs/unit.md: no such file"])


if __name__ == "__main__":
    unittest.main()
