#!/usr/bin/env python3
"""Unit tests of docs_site.py."""

import pathlib
import tempfile
import unittest

import docs_site


class SiteTest(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in {"README.md": "[a](docs/a.md#b) [here](#top)", "docs/a.md": "[up](../README.md) [p](../pkg) [d](../data)",
                           "pkg/README.md": "[list](list.txt)", "pkg/list.txt": "", "data/file": "", "other.md": ""}.items():
            (self.root / name).parent.mkdir(exist_ok=True)
            (self.root / name).write_text(text)

    def test_the_site_has_what_links_reach(self):
        self.assertEqual(docs_site.reachable(self.root), {"README.md", "docs/a.md", "pkg/README.md", "pkg/list.txt"})

    def test_the_menu_is_the_table_of_the_manual(self):
        readme = "| Why | [no](no.md) |\n\n## Manual\n\n| part | pages |\n| --- | --- |\n| Start | [demo](a.md), [TLS keys](b.md) |\n"
        self.assertEqual(docs_site.menu(readme), [{"Home": "README.md"}, {"Start": [{"Demo": "a.md"}, {"TLS keys": "b.md"}]}])

    def test_a_page_that_the_menu_lacks_is_found(self):
        (self.root / "docs/b.md").write_text("# B")
        self.assertEqual(docs_site.unlisted(self.root, {"docs/b.md": "Start"}), ["docs/a.md"])

    def test_the_search_has_only_listed_pages_and_prefers_guides(self):
        parts = docs_site.parts_of_pages([{"Home": "README.md"}, {"Start": [{"A": "a.md"}]}, {"Reference": [{"B": "b.md"}]}])
        self.assertEqual([docs_site.search_options(name, parts) for name in ("a.md", "b.md", "pkg/README.md")],
                         [{}, {"boost": 0.5}, {"exclude": True}])

    def test_a_diagram_loads_its_script_from_the_site(self):
        self.assertIn('src="../assets/', docs_site.with_diagram_script('<pre class="mermaid">', "docs/a.html"))
        self.assertEqual(docs_site.with_diagram_script("<pre>", "docs/a.html"), "<pre>")

    def test_links_to_folders(self):
        self.assertEqual(docs_site.for_mkdocs("[p](pkg/) [d](data) [o](other.md)", self.root), "[p](pkg/README.md) d [o](other.md)")

    def test_lists_get_a_blank_line_and_four_spaces(self):
        self.assertEqual(docs_site.for_mkdocs("Steps:\n1. Run\n\n   ```\n   a\n     b\n   ```\n2. Stop\n\nEnd\n\n  text", self.root),
                         "Steps:\n\n1. Run\n\n    ```\n    a\n      b\n    ```\n\n2. Stop\n\nEnd\n\n  text")

    def test_an_item_does_not_join_the_indented_paragraph_before_it(self):
        self.assertEqual(docs_site.for_mkdocs("- a\n\n  b\n- c", self.root), "- a\n\n    b\n\n- c")

    def test_code_stays_as_it_is(self):
        text = "```\nkey:\n- a\n  - [p](pkg)\n| `a\\|b` |\n```"
        self.assertEqual(docs_site.for_mkdocs(text, self.root), text)

    def test_bars_in_tables(self):
        self.assertEqual(docs_site.for_mkdocs("| `a\\|b` | c\\|d |", self.root), "| `a|b` | c\\|d |")


if __name__ == "__main__":
    unittest.main()
