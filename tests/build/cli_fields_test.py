"""Every field that the command line reads by name exists in some response."""

import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tools"))

import check_fields  # noqa: E402

# Lower this number whenever a change has replaced some lookups.
LOOKUPS_MAX = 3718


class FieldNames(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.sources = check_fields.read_sources(ROOT)
        cls.known = check_fields.known_names(cls.sources)

    def findings_in(self, code):
        planted = {Path("src/cli/planted.cc"): code}
        return list(check_fields.findings(planted, self.known | check_fields.written_names(code, True)))

    def test_the_commands_read_only_known_names(self):
        self.assertEqual(list(check_fields.findings(self.sources, self.known)), [])

    def test_the_check_sees_the_reads(self):
        self.assertGreater(sum(len(set(check_fields.reads(code))) for path, code in self.sources.items() if check_fields.is_command(path)), 3500)

    def test_no_lookup_by_name_is_added(self):
        lookups = sum(not found[2] for path, code in self.sources.items() if check_fields.is_command(path) for found in check_fields.SUBSCRIPT.finditer(code))
        self.assertLessEqual(lookups, LOOKUPS_MAX, "a field of the wrong type reads as empty, so decode the response into its type with cli/requests/decode.h")

    def test_a_misspelling_is_found_in_each_kind_of_read(self):
        for code, right, wrong in (
            ('if (alloc["{}"].text() == "run") {{}}', "DesiredStatus", "DesiredStatsu"),
            ('job["TaskGroups"].at(0)["{}"].integer()', "Count", "Cuont"),
            ('alloc["{}"].text()', "JobID", "JobId"),
            ('task["Config"]["{}"].text()', "image", "imgae"),
            ('one[is_host ? "NodeID" : "{}"]', "Provider", "Provdier"),
            ('table_of(nodes, {{{{"ID", "ID"}}, {{"DC", "{}"}}}})', "Datacenter", "Datacentre"),
            ('text_at(job, {{"Meta", "{}"}})', "Name", "Nmae"),
            ('job.map().contains("{}")', "Periodic", "Perodic"),
            ('for (const char* key : {{"{}"}}) {{ show(one[key]); }}', "NodesHealthy", "NodesHealty"),
        ):
            self.assertEqual(self.findings_in(code.format(right)), [])
            self.assertEqual(self.findings_in(code.format(wrong)), [f'src/cli/planted.cc:1: no response has the field "{wrong}"'])


if __name__ == "__main__":
    unittest.main()
