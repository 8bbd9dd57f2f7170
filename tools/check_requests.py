"""Finds requests of the command line whose error is taken for an answer. src/cli/requests/api.h has the ways to say what a failure means."""

import re
from collections.abc import Iterator

NOT_CODE = re.compile(r'//.*|R"(\w*)\((?s:.*?)\)\1"|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\])\'')
API = r"(?:\(\*api\)|\bapi_?)"
READ = re.compile(API + r"(?:\.|->)(?:get|get_text|get_newest_first|find|find_if_allowed|read_with_body)\(")
# Any method of the client, and any function that is given the client as one of its first two arguments.
REQUEST = re.compile(API + r"(?:\.|->)\w+\(|\b\w+\((?=\s*(?:\w+,\s*)?\**api_?[,)])")
ADVICE = "use NL_TRY with get, find or find_if_allowed, or get_for_display if no decision depends on it"


def end_of_block(code: str, start: int, pair: str) -> int:
    """Returns the position after the bracket that closes the one which is open at `start`."""
    depth = 1
    for found in re.compile(f"[{pair}]").finditer(code, start):
        depth += 1 if found[0] == pair[0] else -1
        if depth == 0:
            return found.end()
    return len(code)


def is_error_unused(code: str, read: re.Match[str]) -> bool:
    before = code[max(0, read.start() - 200):read.start()]
    if re.search(r"(!|&&|\|\||\bif \()\s*$", before):
        return True
    variable = re.search(r"auto (\w+) =[^;{}]*$", before)
    if not variable:
        return False
    name, scope = variable[1], code[read.end():end_of_block(code, read.end(), "{}")]
    return not re.search(rf"\b{name}\.error\(\)|return {name};|NL_TRY\w*\(\s*{name}\b", scope)


def findings(text: str) -> Iterator[tuple[int, str]]:
    """Yields line numbers and messages."""
    code = NOT_CODE.sub(lambda found: re.sub(r".", " ", found[0]), text)
    for request in REQUEST.finditer(code):
        if code[end_of_block(code, request.end(), "()"):].lstrip().startswith(".value_or("):
            yield code.count("\n", 0, request.start()) + 1, f"this request's error is replaced by a default value; {ADVICE}"
    for read in READ.finditer(code):
        if is_error_unused(code, read):
            yield code.count("\n", 0, read.start()) + 1, f"this read's error is never used; {ADVICE}"
