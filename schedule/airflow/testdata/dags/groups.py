"""Seeded random orders of tasks and task groups, some of them empty."""
import random

from airflow.providers.standard.operators.empty import EmptyOperator
from airflow.sdk import DAG, TaskGroup, chain

FORMS = [
    lambda a, b: a >> b,
    lambda a, b: a >> [b],
    lambda a, b: [a] >> b,
    lambda a, b: b << a,
    lambda a, b: [b] << a,
    chain,
]


def node(rng, name):
    if rng.random() < 0.4:
        return EmptyOperator(task_id=name)
    with TaskGroup(name) as group:
        tasks = [EmptyOperator(task_id=f"t{i}") for i in range(rng.choice([0, 0, 0, 1, 3]))]
        chain(*tasks[:2])
    return group


for seed in range(200):
    rng = random.Random(seed)
    with DAG(f"groups{seed}"):
        nodes = [EmptyOperator(task_id="first"), *(node(rng, f"n{i}") for i in range(6))]
        for i in range(1, len(nodes)):
            rng.choice(nodes[:i]) >> nodes[i]  # Airflow makes cycles of empty groups that have no upstream task
            rng.choice(FORMS)(rng.choice(nodes[:i]), nodes[i])
