"""Certificates for the links of a run."""

import os
import tempfile

from lib.certs import make_leaf


def certify(node, signer, trusted):
    """Gives the node a new certificate of the authority `signer`, and the authorities it trusts.
    All three files change at once, by a symbolic link, as those of a Kubernetes secret do."""
    folder, link = tempfile.mkdtemp(dir=node.home), os.path.join(node.home, "links")
    make_leaf(folder, "node", signer, f"URI:quorate:///name/n{node.number}")
    with open(os.path.join(folder, "ca.crt"), "wb") as out:
        for certificate, _ in trusted:
            with open(certificate, "rb") as source:
                out.write(source.read())
    os.symlink(folder, link + ".next")
    os.replace(link + ".next", link)
    node.options.update({"cluster.tls.cert": f"{link}/node.crt", "cluster.tls.ca": f"{link}/ca.crt",
                         "cluster.tls.key": f"{link}/node.key", "cluster.allow_plaintext": False})
