"""The links and anchors of a Markdown page, by GitHub's conventions."""

import collections
import re

from tree import blank

FENCED_CODE = re.compile(r"^ *(`{3,}|~{3,})[^`\n]*\n.*?^ *\1[`~]* *$", re.MULTILINE | re.DOTALL)
# Only after an empty line: other indented lines continue a list item.
INDENTED_CODE = re.compile(r"(?<=\n\n)(?: {4}.*\n)+")
INLINE_CODE = re.compile(r"(`+)(?:[^\n]|\n(?!\n))+?\1")
COMMENT = re.compile(r"<!--.*?-->", re.DOTALL)
# [text](target), or the definition [label]: target.
LINK = re.compile(r"(?:\]\(|^ {0,3}\[[^]^\n]+\]: +)(?:<([^>\n]+)>|([^)\s]+))", re.MULTILINE)
EXTERNAL = re.compile(r"[a-z][a-z0-9+.-]*:|//", re.IGNORECASE)
HEADING = re.compile(r"^#{1,6} +(.*?)(?: +#+)? *$", re.MULTILINE)
HTML_ANCHOR = re.compile(r'<a (?:id|name)="([^"]+)"')


def without_code_blocks(text):
    """The text with code blocks and comments blanked out; line numbers stay the same."""
    for pattern in (FENCED_CODE, INDENTED_CODE, COMMENT):
        text = pattern.sub(blank, text)
    return text


def relative_links(text):
    """Yields (line number, target) of each link that has no URL scheme or host."""
    prose = INLINE_CODE.sub(blank, without_code_blocks(text))
    for match in LINK.finditer(prose):
        target = match.group(1) or match.group(2)
        if not EXTERNAL.match(target):
            yield prose.count("\n", 0, match.start()) + 1, target


def anchors(text):
    """The anchors of all headings, with -1, -2 ... for repeated ones, and those written in HTML."""
    prose = without_code_blocks(text)
    found = set(HTML_ANCHOR.findall(prose))
    seen = collections.Counter()
    for heading in HEADING.findall(prose):
        title = re.sub(r"\]\([^)]*\)", "", heading)
        slug = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
        found.add(f"{slug}-{seen[slug]}" if seen[slug] else slug)
        seen[slug] += 1
    return found
