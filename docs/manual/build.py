#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds BUILD/docs/html from the Markdown pages, the manual pages and the API, with MkDocs.

    build.py TREE BUILD
"""
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

# Where the files outside docs/ are in the manual.
PLACES = {"README.md": "index.md", "NEWS": "news.md", "COPYING": "COPYING.txt",
          "CONTRIBUTING.md": "internals/contributing.md", "SECURITY.md": "reference/security.md",
          "docs/design.md": "internals/design.md", "docs/man": "man/botella.8.md"}


def output(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout


def place_of(source: str) -> str | None:
    """Returns where a file of the tree is in the manual, if it is."""
    if source in PLACES:
        return PLACES[source]
    shown = re.fullmatch(r"docs/(.*\.(md|pod|svg|png)|examples/.*)", source)
    return shown[1].replace(".pod", ".md") if shown else None


def relink(text: str, source: str, place: str) -> str:
    """Adapts relative links to the page's place; one to the source code becomes plain text."""
    def link(found: re.Match[str]) -> str:
        target = place_of(os.path.normpath(Path(source).parent / found[2]))
        if not target:
            return found[1]
        return f"[{found[1]}]({os.path.relpath(target, Path(place).parent)}{found[3] or ''})"
    return re.sub(r"\[([^][]*)\]\(([\w./-]+)(#[\w-]+)?\)", link, text)


def title_links(text: str, folder: Path) -> str:
    """A link that shows the name of a Markdown file gets that page's title instead."""
    def link(found: re.Match[str]) -> str:
        title = (folder / found[1]).read_text("utf-8").partition("\n")[0].lstrip("# ")
        return f"[{title}]({found[1]}"
    return re.sub(r"\[[\w./-]+\.md\]\(([\w./-]+\.md)", link, text)


def link_manuals(text: str, place: str, names: list[str]) -> str:
    """Makes links of references such as guest.conf(5), except in code, headings and links."""
    def link(found: re.Match[str]) -> str:
        name = f"{found[1]}.{found[2]}"
        path = os.path.relpath(f"man/{name}.md", Path(place).parent)
        return f"[{found[0]}]({path})" if name in names else found[0]
    return re.sub(r"(?m)^(?:    |#).*|`[^`]*`|\[[^]]*\]|([\w.-]+)\((\d)\)", link, text)


def indent_lists(text: str) -> str:
    """MkDocs needs four blanks for what continues a list item after an empty line."""
    lines, extra, was_empty, pads = [], 0, False, False
    for line in text.splitlines():
        marker = re.match(r"(\*|\d+\.) ", line)
        if line and not line.startswith(" "):
            lines += [""] if pads and not was_empty else []
            extra, pads = 4 - len(marker[0]) if marker else 0, False
        elif line and extra and (was_empty or re.match(r" +(\*|\d+\.) ", line)):
            pads = True
        lines.append(" " * extra * pads + line)
        was_empty = not line
    return "\n".join(lines) + "\n"


def manual_page(pod: Path, build: Path) -> str:
    """The build has completed some pages from the verb table."""
    full = build / "docs/man" / f"{pod.stem}.full"
    text = output("pod2markdown", "--utf8", full if full.exists() else pod)
    text = re.sub(r"\[([^]]*)\]\(http://man[^)]*\)", r"\1", re.sub(r"(?m)^#", "##", text))
    return f"# {pod.stem[:-2]}({pod.stem[-1]})\n\n{text}"


def cell(text: str) -> str:
    return " ".join(text.split()).replace("|", r"\|").replace("<", "&lt;")


def api_route(method: str, path: str, route: dict[str, Any]) -> str:
    body = route.get("requestBody", {}).get("content", {}).get("application/json", {})
    schema = body.get("schema", {})
    fields = [{**one.get("schema", {}), **one} for one in route.get("parameters", [])]
    fields += [{**one, "name": name, "required": name in schema.get("required", [])}
               for name, one in schema.get("properties", {}).items()]
    rows = "".join(f"| `{one['name']}` | {one.get('type', '')}"
                   f"{', required' if one.get('required') else ''} "
                   f"| {cell(one.get('description', ''))} |\n" for one in fields)
    summary = cell(route.get("summary", ""))
    return (f"## {method.upper()} {path}\n\n{summary[:1].upper()}{summary[1:]}.\n\n"
            + (rows and f"| Parameter | Type | Meaning |\n|-|-|-|\n{rows}\n"))


def api_page(build: Path) -> str:
    paths = json.loads(output(build / "web/botella-web", "--openapi"))["paths"]
    return ("# REST API\n\nThe [guide](../guide/web.md#rest-api) explains logins, errors and "
            "tasks, and botella-json(7) the results.\n\n"
            + "".join(api_route(method, path, route) for path, routes in sorted(paths.items())
                      for method, route in routes.items()))


def collect(tree: Path, build: Path, pages: Path) -> None:
    names = [pod.stem for pod in tree.glob("docs/man/*.pod")]
    texts = {"reference/api.md": api_page(build)}
    for path in [*(tree / name for name in PLACES), *tree.glob("docs/*"), *tree.glob("docs/*/*")]:
        source = str(path.relative_to(tree))
        place = place_of(source)
        if not place or path.is_dir():
            continue
        (pages / place).parent.mkdir(parents=True, exist_ok=True)
        if path.suffix == ".pod":
            texts[place] = manual_page(path, build)
        elif place.endswith(".md"):
            text = title_links(path.read_text("utf-8"), path.parent)
            texts[place] = indent_lists(relink(text, source, place))
        else:
            shutil.copyfile(path, pages / place)
    for place, text in texts.items():
        (pages / place).write_text(link_manuals(text, place, names), "utf-8")
    for name in "docs/manual/manual.css", "docs/manual/manual.js", "web/console/public/icon.svg":
        shutil.copyfile(tree / name, pages / Path(name).name)


def navigation(pages: Path) -> str:
    text = "  - Release notes: news.md\n"
    for title, folder in ("Manual pages", "man"), ("Reference", "reference"), \
            ("Internals", "internals"):
        text += f"  - {title}:\n" + "".join(
            f"      - {folder}/{page.name}\n" for page in sorted((pages / folder).glob("*.md")))
    return text


def move_scripts(page: Path, site: Path) -> None:
    """The content security policy of botella-web forbids inline scripts and styles."""
    def move(found: re.Match[str]) -> str:
        script = site / "assets" / f"{hashlib.sha256(found[1].encode()).hexdigest()[:12]}.js"
        script.write_text(found[1], "utf-8")
        return f'<script src="{os.path.relpath(script, page.parent)}"></script>'
    text = re.sub(r"(?s)<script>(.*?)</script>", move, page.read_text("utf-8"))
    text = re.sub(r' style="text-align: (\w+);"', r' align="\1"', text)
    page.write_text(text.replace("<th></th>", "<td></td>"), "utf-8")


def main(tree: Path, build: Path) -> None:
    if not shutil.which("mkdocs") or not shutil.which("pod2markdown"):
        print("manual: the HTML manual is NOT built; see docs/packages", file=sys.stderr)
        return
    with tempfile.TemporaryDirectory(dir=build / "docs") as name:
        work = Path(name)
        collect(tree, build, work / "docs")
        settings = (tree / "docs/manual/mkdocs.yml").read_text("utf-8")
        (work / "mkdocs.yml").write_text(settings + navigation(work / "docs"), "utf-8")
        built = subprocess.run(["mkdocs", "build", "--strict"], cwd=work, check=False,
                               capture_output=True, encoding="utf-8")
        if built.returncode or 'not included in the "nav"' in built.stderr:
            sys.exit(built.stderr)
        site = work / "site"
        for page in site.rglob("*.html"):
            move_scripts(page, site)
        shutil.rmtree(site / "assets/javascripts/lunr", ignore_errors=True)  # other languages
        for unused in [*site.rglob("*.map"), *site.glob("sitemap.*")]:
            unused.unlink()
        shutil.rmtree(build / "docs/html", ignore_errors=True)
        site.rename(build / "docs/html")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())
