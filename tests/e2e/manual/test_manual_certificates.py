"""Runs the certificate pages unchanged on an installed machine. Its DNS server and trusted roots substitute Pebble for the public CAs.

The CAs run on a second machine in the shell's isolated network.
"""
import re
import sys

import pytest
from acme_authority import program
from harness import E2E, ROOT
from manual.test_manual import file_of, needs_namespaces
from manual_pages import MACHINE, OTHER_MACHINE, block_of, page_lines, page_path, run_page, told, writing

pytestmark = needs_namespaces

# Remove the files in /etc first, because they may be symlinks that point outside the shell's private copy.
WORLD = """unset SSL_CERT_FILE SSL_CERT_DIR CURL_CA_BUNDLE {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
nsenter --target $other_network --net %s > authorities.log 2>&1 &
until [ -f trusted.pem ]; do kill -0 $!; sleep 0.1; done
rm -f /etc/resolv.conf /etc/nsswitch.conf /etc/ssl/certs/ca-certificates.crt
echo 'nameserver 10.1.0.5' > /etc/resolv.conf
echo 'hosts: files dns' > /etc/nsswitch.conf
cp trusted.pem /etc/ssl/certs/ca-certificates.crt
"""
# `visit LABEL NAME AUTHORITY` waits until a client that trusts only that CA can load the site, and prints the certificate.
LOOKS = """certificate() { openssl s_client -connect $1:443 < /dev/null 2> /dev/null | openssl x509; }
visit() {
  until [ "$(curl --silent --cacert authority-$3/root.pem https://$2/)" = Hello ]; do sleep 0.1; done
  certificate $2 > $1.pem
  echo "visited $1" $(openssl x509 -in $1.pem -noout -ext subjectAltName | sed -n 's/ *DNS://p') $(openssl x509 -in $1.pem -noout -pubkey | sha256sum)
}
settled() { until nomad-lite operator publishing status $1 | grep -q ' valid '; do sleep 0.1; done; }
"""
ORDERS = "echo orders $(grep -c 'Added order ' authority-letsencrypt/pebble.log) $(grep -c 'Added order ' authority-zerossl/pebble.log)\n"
TURN_ON_HTTPS = "\n".join(page_lines(page_path("publishing.md"), since="3. Turn on HTTPS", until="4. Check the certificate"))


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    """Returns commands that install a publishing machine. Pebble is built here, because the shell cannot reach a module proxy."""
    built = [program(name, tmp_path_factory.mktemp("go")) for name in ("pebble", "pebble-challtestsrv")]
    world = WORLD % " ".join([sys.executable, f"{E2E}/manual_authorities.py", *built])
    return MACHINE + OTHER_MACHINE + world + LOOKS + file_of("load-balancer.md", "/etc/nomad.d/publish.hcl") + "sudo nomad-lite install > install.log\n"


def publishing(job, *hosts):
    """Returns commands that run the site from publishing.md under these host names."""
    text = block_of("publishing.md", "# web.nomad.hcl").replace('job "web"', f'job "{job}"').replace("www.example.org", '", "'.join(hosts))
    return writing(f"{job}.nomad.hcl", text) + f"nomad-lite job run -detach {job}.nomad.hcl > /dev/null\n"


def visits(said):
    """Returns the names and key of each visit's certificate, by label."""
    found = re.findall(r"^visited (\S+) (\S+) (\w{64}) -$", said, re.M)
    return {label: name for label, name, _ in found}, {label: key for label, _, key in found}


def test_certificates_are_ordered_and_renewed(machine):
    said = run_page(
        f"{ROOT}/docs/guides/certificates.md",
        until="Challenges",
        # After `renew -due` the leader does not ask the authority for hours, so that only the page's command can learn of the revocation.
        before=machine + publishing("web", "www.example.org", "revoked.example.org", "kept.example.org") + TURN_ON_HTTPS + """
for name in www revoked kept; do visit $name $name.example.org letsencrypt; settled $name.example.org; done
""" + "\n".join(told([block_of("publishing.md", "nomad-lite operator publishing status")])) + """
nomad-lite operator publishing renew -due
curl --silent --show-error --fail --data-binary @revoked.pem https://10.1.0.5/
""",
        after="""
for name in www revoked; do
  while certificate $name.example.org | cmp -s - $name.pem; do sleep 0.1; done
  settled $name.example.org
done
for name in www revoked kept; do visit $name-later $name.example.org letsencrypt; done
nomad-lite operator publishing status
nomad-lite var list -out json
""" + ORDERS,
    )
    names, keys = visits(said)
    assert names == {name + when: f"{name}.example.org" for name in ("www", "revoked", "kept") for when in ("", "-later")}, said
    assert [name for name in ("www", "revoked", "kept") if keys[name] != keys[name + "-later"]] == ["www", "revoked"], said
    for wanted in (
        r"are published under apps\.example\.org\nCertificates for published names are ordered from letsencrypt\n",
        r"\nNo certificate is due for renewal\n",
        r"renew www\.example\.org\nwww\.example\.org is being ordered from letsencrypt\n",
        r"\+ nomad-lite operator publishing renew -due\nrevoked\.example\.org is being ordered from letsencrypt\n",
        r"\nwww\.example\.org +valid +letsencrypt ",
        r"\norders 5 0\n",
    ):
        assert re.search(wanted, said), f"{wanted}\n{said}"
    with open(f"{ROOT}/docs/guides/certificates.md", encoding="utf-8") as page:
        paths = re.findall(r"`((?:nomad|certificates)/[\w/]+)`", page.read().split("## Storage")[1])
    assert len(paths) == 5 and [path for path in paths if f'"Path": "{path}"' not in said] == [], said


def test_a_wildcard_and_a_second_authority(machine):
    said = run_page(
        f"{ROOT}/docs/guides/certificates.md",
        since="Challenges",
        before=machine + "mount -t tmpfs none /usr/local/bin\ncp dns-record /usr/local/bin\n" + publishing("apps", "a.apps.example.org", "b.apps.example.org"),
        meanwhile=[("nomad-lite operator publishing apply wildcard.hcl", """
for name in a b; do visit $name $name.apps.example.org letsencrypt; done
until grep -q cleanup authority-letsencrypt/dns-record.calls; do sleep 0.1; done
cat authority-letsencrypt/dns-record.calls
""" + ORDERS)],
        after=publishing("web", "www.example.org", "refused.example.org") + """
visit www www.example.org letsencrypt
visit refused refused.example.org zerossl
settled refused.example.org
nomad-lite operator publishing status
""",
    )
    names, keys = visits(said)
    assert names == {"a": "*.apps.example.org", "b": "*.apps.example.org", "www": "www.example.org", "refused": "refused.example.org"}, said
    assert keys["a"] == keys["b"], said
    # As the page says, a call may come twice.
    calls = list(dict.fromkeys(re.findall(r"^/usr/local/bin/dns-record .*", said, re.M)))
    value = calls[0].split()[-1]
    assert calls == block_of("certificates.md", "/usr/local/bin/dns-record").replace("VALUE", value).splitlines(), said
    for wanted in (r"\norders 1 0\n", r"are ordered from letsencrypt, then zerossl\n", r"\nrefused\.example\.org +valid +zerossl "):
        assert re.search(wanted, said), f"{wanted}\n{said}"
