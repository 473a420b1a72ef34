"""Takes the steps of docs/migrate.md under writes, with the page's command and words. Prints a transcript."""

import pathlib
import re

from e2e.follow.application import Application
from e2e.follow.stage import run_scenes
from e2e.follow.tool import SWITCHED

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/migrate.md"


def the_steps(stage):
    steps = PAGE.read_text().split("## Live migration on Linux")[1].split("\n#")[0]
    source = stage.source()
    source.repeat(15_000, "'set', 'user:' .. n, string.rep('v', 60)")
    application = Application(stage, source)
    line = steps.split("```")[1].removeprefix("sh").strip().replace("my-redis:6379", f"127.0.0.1:{source.port}").replace("my-proxy:6379", stage.to)
    caught_up, prepared, may_move, switched = re.findall("prints `(.+?)`", steps)
    prepare, switch, done = re.findall("type `(.+?)`", steps)

    tool = stage.start(*line.split()[1:])
    first = tool.prints(f"\n{caught_up}").output()
    tool.enter(prepare)
    tool.prints(f"\n{prepared}")
    tool.enter(switch)
    second = tool.prints(f"\n{may_move}").output()
    application.leave()
    tool.enter(done)
    third = tool.ends(SWITCHED, switched)
    print(f"$ {line}\n{first}> {prepare}\n> {switch}\n{second[len(first):]}> {done}\n{third[len(second):]}")
    stage.check_switched(source)
    application.check_counters()


run_scenes([the_steps])
