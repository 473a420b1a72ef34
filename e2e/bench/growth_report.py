"""The table and the aims of the part `growth`."""

import statistics

from e2e.bench.tables import Target, number, table, times

# Step -> the large case's CPU over the small one's. For the catalog, megabytes.
AIMS = {"library": 1.5, "writing_library": 1.5, "groups": 1.6, "hashes": 1.8, "catalog": 200}


def cpu_us(runs):
    return statistics.median(run["cpu_us"] for run in runs)


def figure(step, measured):
    """What the aim is about, from one system's results."""
    return measured / 1e6 if step == "catalog" else cpu_us(measured["large"]) / cpu_us(measured["small"])


def cell(step, measured):
    return f"{number(figure(step, measured))} MB" if step == "catalog" else times(figure(step, measured))


def _unit(step):
    return " MB" if step == "catalog" else "x"


def _aim(step, measured):
    return f"<= {AIMS[step]}{_unit(step)}: {'pass' if figure(step, measured) <= AIMS[step] else 'FAIL'}"


def targets(figures):
    return [(row["title"], _unit(step).strip(), figure(step, row["systems"]["kdb"]), Target(None, AIMS[step], most=True))
            for step, row in figures.items()]


def before_and_after(figures):
    """Rows of the older build's figure, this build's, and the aim."""
    return [[row["title"], cell(step, row["systems"]["baseline"]), cell(step, row["systems"]["kdb"]), _aim(step, row["systems"]["kdb"])]
            for step, row in figures.items()]


def lines(figures):
    body = []
    for step, row in figures.items():
        for name, measured in row["systems"].items():
            cases = ["-", "-"] if step == "catalog" else [number(cpu_us(measured[case])) for case in ("small", "large")]
            body.append([row["title"], name, *cases, cell(step, measured), _aim(step, measured)])
    return ["## Growth", "", *table(["point", "system", "CPU us/op, small case", "large case", "figure", "aim"], body)]
