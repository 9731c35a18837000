"""The console has a Chinese translation of each of the doctor's templates."""

import ast
import re
from string import Formatter

from tests.support.paths import ROOT

CHINESE = ROOT / "console" / "page" / "text" / "findings.zh.js"
SOURCES = (*(ROOT / "client" / "doctor").glob("*.py"), ROOT / "cli" / "tools" / "doctor.py")
MAKERS = ("problem", "warning", "note", "Text")
PARTS = ("what", "why", "advice")


def templates_in(path):
    """Yield the templates in the calls that make findings and texts."""
    for node in ast.walk(ast.parse(path.read_text())):
        match node:
            case ast.Call(func=ast.Name(id=name)) if name in MAKERS:
                named = [each.value for each in node.keywords if each.arg in PARTS]
                for part in (*node.args, *named):
                    yield from templates_of(part)


def templates_of(part):
    """Yield an argument's literal templates. A variable holds a text that was built elsewhere."""
    match part:
        case ast.IfExp():
            yield from templates_of(part.body)
            yield from templates_of(part.orelse)
        case ast.Constant(value=str(template)) if template:
            yield template


def test_every_template_has_a_chinese_translation():
    english = {template for path in SOURCES for template in templates_in(path)}
    written = CHINESE.read_text().partition("export default ")[2].rstrip(";\n")
    table = ast.parse(written, mode="eval").body  # a dict would hide duplicate keys
    names = [key.id if isinstance(key, ast.Name) else key.value for key in table.keys]
    pairs = [(name, text.value) for name, text in zip(names, table.values, strict=True)]
    assert sorted(template for template, _ in pairs) == sorted(english)
    for template, chinese in pairs:
        names = {name for _, name, _, _ in Formatter().parse(template) if name}
        assert set(re.findall(r"{(.*?)}", chinese)) == names, chinese
