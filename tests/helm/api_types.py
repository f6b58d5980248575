"""Checks objects against the types of the Kubernetes API, misspelt fields included.

Each becomes a literal of its type in one TypeScript program: the compiler names what a type lacks
and what it does not know, which the API server would drop without a word.
"""

import json
import os
import re
import subprocess
import tempfile

from chart import PACKAGES

SOURCES = {"monitoring.coreos.com": "@kubernetes-models/prometheus-operator/",
           "gateway.networking.k8s.io": "@kubernetes-models/gateway-api/",
           "cert-manager.io": "@kubernetes-models/cert-manager/"}
COMPLAINT = re.compile(r"^\S*?\((\d+),\d+\): error (.*)$", re.MULTILINE)


def problems(objects):
    """One line for each thing that is wrong; equal objects are checked once."""
    texts = sorted({json.dumps(each, sort_keys=True) for each in objects})
    lines = []
    for number, text in enumerate(texts):
        each = json.loads(text)
        version, kind = each["apiVersion"], each["kind"]
        package = SOURCES.get(version.split("/")[0], "kubernetes-models/")
        lines.append(f'const o{number}: import("{package}{version}/{kind}").I{kind} = {text};')
    with tempfile.TemporaryDirectory(dir=PACKAGES) as folder:  # beside the types
        program = os.path.join(folder, "objects.mts")
        with open(program, "w", encoding="utf-8") as out:
            out.write("\n".join([*lines, "export {};"]))
        done = subprocess.run(
            ["node", os.path.join(PACKAGES, "typescript", "bin", "tsc"), "--noEmit", "--strict",
             "--skipLibCheck", "--target", "es2022", "--module", "node16", program],
            capture_output=True, text=True, check=False, cwd=folder, timeout=300)
    told = []
    for line, complaint in COMPLAINT.findall(done.stdout):
        about = json.loads(texts[int(line) - 1])
        told.append(f"{about['kind']} {about['metadata']['name']}: {complaint}")
    if done.returncode and not told:
        told = [done.stdout + done.stderr]
    return told
