"""Runs OpenBao on loopback until it is terminated, for manual pages that need Vault or an identity provider.

It writes the provider's settings to `provider.env` in the working directory, and supplies a fake browser that logs in as the test user.
"""

import os
import signal
import stat
import sys
from pathlib import Path

from access.test_login import BROWSER, identity_token, set_up_provider
from openbao import OpenBao


def main():
    folder = Path.cwd()
    with OpenBao(str(folder)) as bao:
        client, secret = set_up_provider(bao, "http://localhost:4649/oidc/callback")
        bao.call("POST", "identity/oidc/role/ci", {"key": "nomad", "template": '{"project_path":"shop/web"}', "ttl": "10m", "client_id": "nomad"})
        browser = folder / "bin" / "xdg-open"
        browser.parent.mkdir()
        browser.write_text(BROWSER.format(python=sys.executable, bao=bao.address), encoding="utf-8")
        browser.chmod(stat.S_IRWXU)
        known = {
            "VAULT_ADDR": bao.address,
            "VAULT_TOKEN": "root",
            "BAO_ADDR": bao.address,
            "BAO_TOKEN": "root",
            "CLIENT_ID": client,
            "CLIENT_SECRET": secret,
            "NOMAD_JWT": identity_token(bao),
            "PATH": f"{browser.parent}:{os.path.dirname(sys.executable)}:$PATH",
        }
        whole = folder / "provider.env.new"
        whole.write_text("".join(f'export {name}="{value}"\n' for name, value in known.items()), encoding="utf-8")
        whole.rename(folder / "provider.env")
        signal.pause()


main()
