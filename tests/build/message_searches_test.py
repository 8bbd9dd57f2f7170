"""No code decides by the wording of an error, except the files that translate another program's text into a reason."""

import re
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2] / "src"
TRANSLATORS = {
    "backup/restic_messages.cc": "restic",
    "compose/reading/yaml_adapter.cc": "libyaml",
    "drivers/artifacts/ssh_messages.h": "OpenSSH",
    "drivers/containerd/runtime_messages.h": "runc and crun",
    "drivers/engine/advice.cc": "Docker, Podman and registries",
    "drivers/processes/supervisor_messages.h": "the supervisor of any release",
    "io/internal/grpc_messages.h": "gRPC",
    "request/remote_errors.cc": "Nomad and earlier releases",
    "request/vault_messages.cc": "Vault",
    "model/stored_phrases.h": "records that any release has stored",
    "model/allocation/task_event_words.cc": "task events, whose words are Nomad's",
    "server/verdicts/failure_causes.cc": "task events of releases that stored no cause",
    "server/verdicts/template_waits.cc": "the task event in which a template lists what it waits for",
}
TEXT = r"\b(?:(?:\w*_)?(?:message|errors?|reason|problem)|why)(?:\(\))?"
# A search for one character splits a text, whatever its words.
SEARCH = re.compile(TEXT + r"""(?:\.(?:contains|r?find|starts_with|ends_with)\((?!\s*')|(?<=message) [=!]= "[^"])""")
EXCUSE = "// Only formats text: "
ADVICE = f"decide by Error::reason, or write `{EXCUSE}WHY` above a search that only formats text"


def searches(text):
    lines = ["", "", *text.splitlines()]
    return [number - 1 for number, line in enumerate(lines)
            if SEARCH.search(line.split("// ")[0]) and not any(EXCUSE in before for before in lines[number - 2:number])]


def is_product(path):
    return path.suffix in (".cc", ".h") and not path.stem.endswith(("_test", "_fuzz")) and not {"sim", "fakes", "testing"} & set(path.parts)


class MessageSearches(unittest.TestCase):
    def test_only_translators_read_messages(self):
        names = sorted(path.relative_to(SOURCE) for path in SOURCE.rglob("*"))
        found = [f"{name}:{number}" for name in names if is_product(name) and str(name) not in TRANSLATORS
                 for number in searches((SOURCE / name).read_text())]
        self.assertFalse(found, "\n".join([ADVICE, *found]))

    def test_each_translator_is_one(self):
        self.assertEqual([name for name in TRANSLATORS if not searches((SOURCE / name).read_text())], [])

    def test_what_counts_as_a_search(self):
        for line in ('reply.error().message.contains("x")', "why.starts_with(kPrefix)", 'error.message == "x"', "session_error.find(words)"):
            self.assertEqual(searches(line), [1], line)
            self.assertEqual(searches(f"{EXCUSE}this only shortens it.\n{line}"), [])
        self.assertEqual(searches("message.find('\\n')\npath.starts_with(\"/\")"), [])


if __name__ == "__main__":
    unittest.main()
