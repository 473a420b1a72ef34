"""Hooks of MkDocs (mkdocs.yml). The pages are written for GitHub, and link to files outside docs/.

The site therefore has the repository's layout: README.md, the pages in docs/, and every file that their links reach.
"""

import os
import pathlib
import re
from typing import Any

import links

ROOT = pathlib.Path(__file__).resolve().parents[2]
LINK = re.compile(r"\[([^\]]*)\]\(([^)\s]+)\)")
ITEM = re.compile(r" *(?:[-*]|\d+\.) ")
NPM = ROOT / "build/docs/npm/node_modules"
DIAGRAM_SCRIPT = "assets/mermaid/mermaid.js"
# The site's copies of the packages in docs_scripts.txt. Without these, the theme asks a CDN.
SCRIPTS = {DIAGRAM_SCRIPT: "@mermaid-js/tiny/dist/mermaid.tiny.js", "assets/mermaid/LICENSE": "@mermaid-js/tiny/LICENSE",
           "assets/iframe-worker/shim.js": "iframe-worker/shim/index.js", "assets/iframe-worker/LICENSE": "iframe-worker/LICENSE"}


def reachable(root: pathlib.Path) -> set[str]:
    """The files of the site, relative to `root`. A link to a folder stands for its README.md, if it has one."""
    found: set[str] = set()
    waiting = [root / "README.md", *root.glob("docs/*.md")]
    while waiting:
        path = waiting.pop()
        path = path / "README.md" if path.is_dir() else path
        name = os.path.relpath(path, root)
        if name in found or not path.is_file():
            continue
        found.add(name)
        if path.suffix == ".md":
            waiting += [path.parent / target.partition("#")[0] for target in links.links(path.read_text()) if target[0] != "#"]
    return found


def menu(readme: str) -> list[dict[str, Any]]:
    """A section for each row of the table below the heading Manual."""
    sections: list[dict[str, Any]] = [{"Home": "README.md"}]
    for part, pages in re.findall(r"^\| ([^|]+) \| (\[.*) \|$", readme.partition("\n## Manual\n")[2], re.MULTILINE):
        sections.append({part: [{title[0].upper() + title[1:]: page} for title, page in LINK.findall(pages)]})
    return sections


def parts_of_pages(sections: list[dict[str, Any]]) -> dict[str, str]:
    """Returns the part of the menu that lists each page."""
    return {page: part for section in sections[1:] for part, entries in section.items() for entry in entries for page in entry.values()}


def unlisted(root: pathlib.Path, parts: dict[str, str]) -> list[str]:
    """Returns the pages that the menu lacks."""
    return sorted({f"docs/{page.name}" for page in root.glob("docs/*.md")} - parts.keys())


def search_options(name: str, parts: dict[str, str]) -> dict[str, Any]:
    """The search covers only the manual's listed pages, and ranks guides above the reference."""
    if name not in parts:
        return {"exclude": True}
    return {"boost": 0.5} if parts[name] == "Reference" else {}


def with_diagram_script(html: str, url: str) -> str:
    """Only pages with a diagram load the script, because it is large."""
    return f'{html}\n<script src="{"../" * url.count("/")}{DIAGRAM_SCRIPT}"></script>' if 'class="mermaid"' in html else html


def without_folder_links(line: str, folder: pathlib.Path) -> str:
    """A site cannot list a folder: the link leads to its README.md, or becomes text."""

    def replace(link: re.Match[str]) -> str:
        if not (folder / link[2]).is_dir():
            return link[0]
        return f"[{link[1]}]({link[2].rstrip('/')}/README.md)" if (folder / link[2] / "README.md").exists() else link[1]

    return LINK.sub(replace, line)


def for_mkdocs(text: str, folder: pathlib.Path) -> str:
    """Unlike GitHub, MkDocs needs four spaces below a list item, and a blank line before a list. It shows `\\|` with its backslash."""
    lines = [""]
    in_code = in_list = False
    shift = 0
    for line in text.split("\n"):
        depth = len(line) - len(line.lstrip(" "))
        if line and not in_code:
            if depth == 0 and ITEM.match(line):
                if lines[-1] and (not in_list or lines[-1].startswith(" ")):
                    lines.append("")
                in_list = True
            elif depth == 0 and not lines[-1]:
                in_list = False
            shift = 4 - depth if in_list and depth in (2, 3) else 0
            line = without_folder_links(line, folder)
            if line.lstrip().startswith("|"):
                line = links.CODE.sub(lambda code: code[0].replace("\\|", "|"), line)
        in_code ^= line.lstrip().startswith("```")
        lines.append(" " * shift + line if line else "")
    return "\n".join(lines[1:])


def on_config(config: Any) -> None:
    config.nav = menu((ROOT / "README.md").read_text())
    if missing := unlisted(ROOT, parts_of_pages(config.nav)):
        raise SystemExit(f"README.md: add these pages to the table below Manual: {', '.join(missing)}")


def on_files(files: Any, config: Any) -> None:
    from mkdocs.structure.files import File  # here, so that the tests need no MkDocs

    for file in [file for file in files if file.src_dir == config.docs_dir]:
        files.remove(file)
    for name in sorted(reachable(ROOT)):
        files.append(File(name, str(ROOT), config.site_dir, config.use_directory_urls))
    for name, source in SCRIPTS.items():
        files.append(File.generated(config, name, abs_src_path=str(NPM / source)))
    files.append(File.generated(config, "assets/manual.css", abs_src_path=str(ROOT / "scripts/docs/docs_site.css")))


def on_page_markdown(markdown: str, page: Any, config: Any, **_: Any) -> str:
    page.meta["search"] = search_options(page.file.src_uri, parts_of_pages(config.nav))
    return for_mkdocs(markdown, (ROOT / page.file.src_uri).parent)


def on_page_content(html: str, page: Any, **_: Any) -> str:
    return with_diagram_script(html, page.url)
