"""A helper module of the DAGs beside it."""

import asyncio
import os

from airflow.triggers.base import BaseTrigger, TaskSuccessEvent, TriggerEvent


def say(*words):
    with open(os.environ["OUT"], "a") as f:
        f.write(" ".join(map(str, words)) + "\n")


class Scripted(BaseTrigger):
    def __init__(self, action, payload=None):
        super().__init__()
        self.action, self.payload = action, payload

    def serialize(self):
        return "shared.Scripted", {"action": self.action, "payload": self.payload}

    async def run(self):
        if self.action == "raise":
            raise ValueError("broken")
        if self.action == "wait":
            say("waiting")
        while self.action in ("hang", "wait") and not os.path.exists(f"{os.environ['OUT']}.{self.action}"):
            await asyncio.sleep(0.05)
        yield TaskSuccessEvent(xcoms={"return_value": 7}) if self.action == "end" else TriggerEvent(self.payload)
