"""Writes random DAG files: generate.py FOLDER FIRST_SEED COUNT.

Each DAG runs one task at a time, and its tasks have distinct random priorities. That fixes the order in which they
end, on which some of Airflow's states depend.
"""

import random
import sys
from dataclasses import dataclass, field
from pathlib import Path

RULES = [
    "all_failed", "all_done", "all_done", "all_skipped", "one_success", "one_failed", "one_done", "none_failed",
    "none_failed", "none_skipped", "none_failed_min_one_success", "all_done_min_one_success", "always",
]

HEADER = '''from airflow.sdk import DAG, TaskGroup, get_current_context, task, task_group
from airflow.sdk.exceptions import AirflowSkipException


def act(script, value=None, x=None, y=None):
    step = script[get_current_context()["ti"].map_index % len(script)]
    if step == "f":
        raise ValueError("planned failure")
    if step == "k":
        raise AirflowSkipException
    return None if step == "n" else value


with DAG("{name}", schedule=None, max_active_tasks=1, default_args=dict(weight_rule="absolute")):
'''


@dataclass
class Node:
    """A task or a group."""

    name: str
    kind: str
    after: list[str] = field(default_factory=list)


class Generator:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.priorities = self.random.sample(range(1, 100), 99)
        self.trouble = self.random.choice([1, 2, 4])
        self.with_setup: set[str] = set()

    def shape(self, prefix: str, size: int, kinds: list[str]) -> list[Node]:
        nodes: list[Node] = []
        for i in range(size):
            setups = [n.name for n in nodes if n.kind == "setup"]
            kind = self.random.choice(kinds + ["teardown"] * (3 if setups else 0) + ["setup"] * (2 if i < 2 else 0))
            count = min(len(nodes), self.random.choice([0, 1, 1, 1, 2, 2, 3]))
            after = [n.name for n in self.random.sample(nodes[-4:], count)]
            if kind == "teardown" and setups:
                after += self.random.sample(setups, self.random.randint(1, len(setups)))
            nodes.append(Node(f"{prefix}{i}", kind, after))
        return nodes

    def script(self, length: int, extra: str = "") -> str:
        return "".join(self.random.choices("s" * 12 + "fk" * self.trouble + extra, k=length))

    def elements(self, earlier: list[Node]) -> str:
        lists = [n.name for n in earlier if n.kind == "list"]
        sources = lists + [n.name for n in earlier if n.kind == "mapped"]
        if not sources or self.random.random() < 0.2:
            return self.literal()
        if lists and self.random.random() < 0.25:
            form = self.random.choice(["{}.zip({})", "{}.zip({}, fillvalue=0)", "{}.concat({})"])
            return form.format(*self.random.choices(lists, k=2))
        return self.random.choice(sources)

    def literal(self) -> str:
        return str(list(range(self.random.choice([0, 1, 2, 2, 2, 3]))))

    def rule(self, node: Node, expands: bool) -> str:
        if self.follows_setup(node) or node.kind == "teardown" or self.random.random() < 0.35:
            return "all_success"
        return self.random.choice(RULES[:-1] if expands else RULES)

    def task(self, node: Node, nodes: list[Node], in_map: bool, strict: bool) -> str:
        earlier = nodes[:nodes.index(node)]
        rule = "all_success" if strict else self.rule(node, in_map or node.kind == "mapped")
        priority = self.priorities.pop()
        options = f"task_id={node.name!r}, trigger_rule={rule!r}, priority_weight={priority}"
        script = repr(self.script(3 if in_map else 1))
        if node.kind == "mapped":
            second = ", y=[0, 1]" if self.random.random() < 0.1 else ""
            partial = f"partial(script={self.script(3, 'n')!r}, value=1)"
            return f"task(act, {options}).{partial}.expand(x={self.elements(earlier)}{second})"
        if node.kind == "branch":
            children = [n.name for n in nodes if node.name in n.after and "group" not in n.kind]
            return f"task.branch(act, {options})({script}, {[c for c in children if self.random.random() < 0.5]})"
        if node.kind == "short_circuit":
            options += f", ignore_downstream_trigger_rules={self.random.random() < 0.5}"
            return f"task.short_circuit(act, {options})({script}, {self.random.random() < 0.4})"
        value = self.literal() if node.kind == "list" else None
        element = ", x=x" if in_map and self.random.random() < 0.4 else ""
        fails_run = node.kind == "teardown" and self.random.random() < 0.3
        if fails_run and priority % 2:  # otherwise it would hardly ever decide the state of a run
            script = repr("f")
        call = f"task(act, {options})({script}, {value}{element})"
        if node.kind == "teardown":
            return f"{call}.as_teardown(on_failure_fail_dagrun={fails_run})"
        return f"{call}.as_setup()" if node.kind == "setup" else call

    def group(self, node: Node, nodes: list[Node]) -> list[str]:
        mapped = node.kind == "mapped_group"
        inner = self.shape(f"{node.name}_", self.random.randint(2, 4), ["plain"] * 8 + ([] if mapped else ["mapped"]))
        work = [n for n in inner if n.kind != "teardown"]
        last = [n for n in work if not any(n.name in other.after for other in work)]
        if all(n.kind == "setup" and any(n.name in other.after for other in inner) for n in last):
            # Airflow finds no leaves in such a group and takes those of the DAG, which can make a cycle.
            inner.append(Node(f"{node.name}_{len(inner)}", "plain", [last[0].name]))
        body = self.block(inner, mapped, self.follows_setup(node))
        if any(n.kind == "setup" for n in inner):
            self.with_setup.add(node.name)
        if not mapped:
            return [f"with TaskGroup({node.name!r}) as {node.name}:", *body]
        expand = f"{node.name} = body.expand(x={self.elements(nodes[:nodes.index(node)])})"
        return [f"@task_group(group_id={node.name!r})", "def body(x):", *body, expand]

    def follows_setup(self, node: Node) -> bool:
        """Airflow allows only all_success directly after a setup, and a group may end with one."""
        return not self.with_setup.isdisjoint(node.after)

    def block(self, nodes: list[Node], in_map: bool = False, after_setup: bool = False) -> list[str]:
        lines = []
        for node in nodes:
            if "group" in node.kind:
                lines += self.group(node, nodes)
            else:
                lines.append(f"{node.name} = {self.task(node, nodes, in_map, after_setup and not node.after)}")
            if node.kind == "setup":
                self.with_setup.add(node.name)
            lines += [f"{name} >> {node.name}" for name in dict.fromkeys(node.after)]
        return ["    " + line for line in lines]

    def file(self, name: str) -> str:
        kinds = ["plain"] * 4 + ["list", "mapped", "mapped_group"] * 2 + ["branch", "short_circuit", "group"]
        nodes = self.shape("t", self.random.randint(4, 8), kinds)
        if self.random.random() < 0.4:
            nodes[0].kind = "list"
        return HEADER.format(name=name) + "\n".join(self.block(nodes)) + "\n"


def main(folder: Path, first: int, count: int) -> None:
    for seed in range(first, first + count):
        name = f"random_{seed:04}"
        (folder / f"{name}.py").write_text(Generator(seed).file(name))


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))
