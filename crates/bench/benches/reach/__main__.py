"""Measures how much of each library its adapter reaches. Exits with 1 unless reasons.toml explains exactly the gaps."""

import argparse
import sys
import tempfile
import tomllib
from pathlib import Path

from go_libraries import ETCD, HASHICORP
from library import Library
from report import INTRODUCTION, Reasons, mismatches, read_sections, render_section
from rust_libraries import RUST_LIBRARIES

# By the name of each one's table in reasons.toml, in the order of the report.
LIBRARIES: dict[str, Library] = {"etcd": ETCD, "hashicorp": HASHICORP, **RUST_LIBRARIES}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("whitewater", type=Path, help="the command that tests the adapters")
    parser.add_argument("libraries", nargs="*", choices=LIBRARIES, help="measure only these, and keep the report's other sections")
    parser.add_argument("--report", type=Path, required=True, help="write the report to this file")
    arguments = parser.parse_args()
    tables = tomllib.loads(Path(__file__).with_name("reasons.toml").read_text())
    sections = read_sections(arguments.report.read_text()) if arguments.report.exists() else {}
    status = 0
    for name in arguments.libraries or LIBRARIES:
        library = LIBRARIES[name]
        reasons = Reasons(**tables.get(name, {}))
        with tempfile.TemporaryDirectory() as folder:
            reach = library.measure(arguments.whitewater.resolve(), Path(folder))
        if problems := mismatches(reach, reasons):
            print(*(f"error: {name}: {problem}" for problem in problems), "help: edit the adapter or reasons.toml", sep="\n", file=sys.stderr)
            status = 1
        else:
            sections[library.title] = render_section(library.title, reach, reasons)
    titles = [library.title for library in LIBRARIES.values() if library.title in sections]
    arguments.report.write_text("\n".join([INTRODUCTION, *(sections[title] for title in titles)]))
    return status


if __name__ == "__main__":
    sys.exit(main())
