"""Builds the manual's site, and searches it in Chromium as a reader does."""
import json
import os
import shutil
import subprocess
import sys

import pytest
from harness import DEADLINE, ROOT, slowdown, until

CHROMIUM = os.environ.get("CHROMIUM", "/usr/bin/chromium")
pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("unshare") or not os.path.exists(CHROMIUM), reason="needs root, unshare and Chromium")

# Chromium aborts pending requests whenever another test adds or removes an interface, so it gets its own network, together with the web server.
# It reads the commands of its debugging protocol from descriptor 3, and responds on descriptor 4.
BROWSER = f"""ip link set lo up
{sys.executable} -m http.server --bind 127.0.0.1 --directory {ROOT}/build/site/html 80 > /dev/null 2>&1 &
trap 'kill $!' EXIT
until curl --silent --noproxy '*' --output /dev/null http://127.0.0.1/; do kill -0 $!; sleep 0.1; done
{CHROMIUM} --headless --no-sandbox --no-proxy-server --disable-gpu --user-data-dir="$0" --remote-debugging-pipe 3<&0 4>&1 < /dev/null > "$0/log" 2>&1
"""
RESULTS = "[...document.querySelectorAll('.md-search-result__item')].map(item => item.querySelector('a').pathname)"


class Browser:
    def __init__(self, process):
        self.process = process
        self.last_id = 0

    def call(self, method, session=None, **params):
        self.last_id += 1
        self.process.stdin.write(json.dumps({"id": self.last_id, "method": method, "params": params} | ({"sessionId": session} if session else {})) + "\0")
        self.process.stdin.flush()
        while True:
            message = ""
            while (character := self.process.stdout.read(1)) != "\0":
                assert character, "Chromium has exited"
                message += character
            if (response := json.loads(message)).get("id") == self.last_id:
                return response.get("result", {})

    def search(self, word):
        """Returns the pages that the site lists for a word, best first."""
        target = self.call("Target.createTarget", url=f"http://127.0.0.1/?q={word}")["targetId"]
        session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]

        def results():
            return self.call("Runtime.evaluate", session, expression=RESULTS, returnByValue=True).get("result", {}).get("value")
        found = until(f"the results for {word}", results, 4 * DEADLINE)
        self.call("Target.closeTarget", targetId=target)
        return found


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    subprocess.run([f"{ROOT}/tools/site"], check=True, timeout=20 * DEADLINE * slowdown())
    command = ["unshare", "--net", "bash", "-ec", BROWSER, tmp_path_factory.mktemp("chromium")]
    # Chromium exits when its input is closed.
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as process:
        yield Browser(process)


@pytest.mark.parametrize("word, guide", [("secret", "variables"), ("HTTPS", "publishing"), ("restore", "restore"), ("GPU", "gpus")])
def test_the_right_guide_is_among_the_first_three_results(browser, word, guide):
    assert f"/docs/guides/{guide}.html" in browser.search(word)[:3]
