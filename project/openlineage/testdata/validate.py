"""Checks the OpenLineage events on standard input, one per line.

With the folder spec of OpenLineage's repository as its argument, it validates each event and each facet against the
JSON schema that it names. Without one, it builds the classes that OpenLineage's client has for those schemas.
"""

import json
import pathlib
import sys
from collections.abc import Callable, Iterator
from typing import Any

Check = Callable[[str, dict[str, Any]], None]


def facets(value: Any) -> Iterator[dict[str, Any]]:
    for part in [value.get("run", {}), value["job"], *value.get("inputs", []), *value.get("outputs", [])]:
        yield from part.get("facets", {}).values()


def by_schemas(folder: pathlib.Path) -> Check:
    import jsonschema
    import referencing

    schemas = [json.loads(p.read_text()) for p in [folder / "OpenLineage.json", *folder.glob("facets/*.json")]]
    registry = referencing.Registry().with_resources((s["$id"], referencing.Resource.from_contents(s)) for s in schemas)
    validator = jsonschema.Draft202012Validator
    formats = validator.FORMAT_CHECKER
    assert {"uri", "uuid", "date-time"} <= set(formats.checkers)

    def check(url: str, value: dict[str, Any]) -> None:
        # The whole schema also demands that an event is of exactly one kind.
        for ref in [url, url.split("#")[0]] if "schemaURL" in value else [url]:
            validator({"$ref": ref}, registry=registry, format_checker=formats).validate(value)

    return check


def by_client() -> Check:
    from openlineage.client import event_v2 as events
    from openlineage.client.facet_v2 import column_lineage_dataset as columns
    from openlineage.client.facet_v2 import error_message_run, job_type_job, schema_dataset

    def each(kind: type) -> Callable[[list[dict[str, Any]]], list[Any]]:
        return lambda items: [kind(**item) for item in items]

    def column(inputFields: list[dict[str, Any]]) -> Any:
        return columns.Fields(each(columns.InputField)(inputFields))

    parts: dict[str, Callable[[Any], Any]] = {
        "eventType": events.RunState,
        "run": lambda run: events.Run(**run),
        "job": lambda job: events.Job(**job),
        "inputs": each(events.InputDataset),
        "outputs": each(events.OutputDataset),
    }
    kinds: dict[Any, dict[str, Callable[[Any], Any]]] = {
        events.RunEvent: parts,
        events.JobEvent: parts,
        job_type_job.JobTypeJobFacet: {},
        error_message_run.ErrorMessageRunFacet: {},
        schema_dataset.SchemaDatasetFacet: {"fields": each(schema_dataset.SchemaDatasetFacetFields)},
        columns.ColumnLineageDatasetFacet: {"fields": lambda all: {k: column(**v) for k, v in all.items()}},
    }
    by_url = {kind._get_schema(): kind for kind in kinds}

    def check(url: str, value: dict[str, Any]) -> None:
        kind = by_url[url]
        fields = {k.lstrip("_"): v for k, v in value.items() if not k.endswith("schemaURL")}
        kind(**{k: kinds[kind][k](v) if k in kinds[kind] else v for k, v in fields.items()})

    return check


def main() -> None:
    check = by_schemas(pathlib.Path(sys.argv[1])) if len(sys.argv) > 1 else by_client()
    events = [json.loads(line) for line in sys.stdin]
    try:
        for event in events:
            check(event["schemaURL"], event)
            for facet in facets(event):
                check(facet["_schemaURL"], facet)
    except Exception as e:
        sys.exit(f"invalid: {e!r}")
    print(len(events), "events are valid")


main()
