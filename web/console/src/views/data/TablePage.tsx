import { keepPreviousData, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { Hammer, SquareTerminal } from "lucide-react";
import { lazy, Suspense, useState, type ReactNode } from "react";
import { api, body, exactBody, type Schema } from "../../api/client";
import { onDemand, useLineage, type TableName } from "../../api/queries";
import { needs, useCan } from "../../api/session";
import { bytes, count, dateTime } from "../../format";
import { datasetId, href, setQuery, useRoute } from "../../route";
import { Badge } from "../../ui/Badge";
import { Button } from "../../ui/Controls";
import { ActionButton } from "../../ui/Dialog";
import { Grid } from "../../ui/Grid";
import { Card, Facts, Page, Tabs } from "../../ui/Page";
import { Empty, Load, Loading } from "../../ui/States";
import { linkTo } from "../sql/names";
import { Checks } from "./Checks";
import { Columns } from "./Columns";
import { Cost } from "./Cost";
import { LastAudit } from "./Audit";
import { CoverageNotices } from "./Coverage";
import { Behind, Freshness } from "./Freshness";
import { Rebuild } from "./Rebuild";
import { healthTab, Trouble, Usage, useDataset } from "./Usage";
import { Stepper, Versions } from "./Versions";

const Definition = lazy(() => import("./Definition"));

const pageRows = 500;

/** Describes a version of a table. The newest is read again when updated changes. */
function useTable(path: TableName, version?: number, updated?: string): UseQueryResult<Schema["Table"]> {
  return useQuery({
    queryKey: ["table", path, version, version === undefined && updated],
    queryFn: () => body(api.GET("/databases/{database}/tables/{table}", { params: { path, query: { version } } })),
    placeholderData: keepPreviousData,
  });
}

/** The rows of a version. Those of the newest stay while the table changes, until the user asks for newer ones. */
function TableRows({ name, current }: { name: TableName; current: number }): ReactNode {
  const [version, setVersion] = useState(current);
  const offset = Number(useRoute().query.get("offset"));
  const rows = useQuery({
    queryKey: ["rows", name, version, offset],
    queryFn: () =>
      exactBody<Schema["TableRows"]>(
        api.POST("/databases/{database}/tables/{table}/rows", {
          params: { path: name },
          body: { version, offset, limit: pageRows },
          parseAs: "text",
        }),
      ),
    structuralSharing: false,
    ...onDemand,
  });
  return (
    <Card flush>
      <Load query={rows}>
        {(data) => (
          <>
            {data.rows.length ? (
              <Grid label="Rows" data={data as Parameters<typeof Grid>[0]["data"]} firstRow={offset + 1} />
            ) : (
              <Empty title="This version has no rows here" />
            )}
            <div className="card-foot">
              {data.rows.length > 0 &&
                `Rows ${count(offset + 1)} to ${count(offset + data.rows.length)} of version ${version}`}
              {version !== current && <Button onClick={() => setVersion(current)}>Show version {current}</Button>}
              {offset > 0 && (
                <Button onClick={() => setQuery({ offset: Math.max(0, offset - pageRows) })}>Previous rows</Button>
              )}
              {data.more && <Button onClick={() => setQuery({ offset: offset + data.rows.length })}>Next rows</Button>}
            </div>
          </>
        )}
      </Load>
    </Card>
  );
}

export default function TablePage(name: TableName): ReactNode {
  const can = useCan();
  const chosen = useRoute().query.get("version");
  const dataset = useDataset(href(["tables", name.database, name.table]));
  const newest = useTable(name, undefined, dataset?.updated);
  const shown = useTable(name, chosen ? Number(chosen) : undefined, dataset?.updated);
  const rebuilds = dataset?.projects && (dataset.jobs ?? dataset.dags) && !dataset.dead_letter_queue;
  const failedChecks = useLineage().data?.problems.filter(
    (p) => p.kind === "check_failed" && p.datasets?.some((d) => datasetId(d) === dataset?.id),
  );
  const actions = (
    <>
      {can(needs.RunSQL) && (
        <a className="button" href={href(["sql"], linkTo(name, chosen))}>
          <SquareTerminal aria-hidden /> Query
        </a>
      )}
      <ActionButton text="Rebuild" icon={Hammer} role={needs.RebuildDatasets} hidden={!rebuilds}>
        {(close) => <Rebuild table={dataset?.id ?? ""} onClose={close} />}
      </ActionButton>
    </>
  );
  return (
    <Page
      title={`${name.database}.${name.table}`}
      parent={["Data", "#data"]}
      status={dataset && dataset.state !== "ok" && <Badge state={dataset.state} />}
      actions={actions}
    >
      <Trouble dataset={dataset} />
      {newest.data && !newest.data.view && (
        <Stepper name={name} version={chosen ? Number(chosen) : newest.data.version} newest={newest.data.version} />
      )}
      <Load query={shown}>
        {(table) => (
          <>
            <CoverageNotices coverage={table.coverage} />
            {dataset?.audit && <LastAudit audit={dataset.audit} />}
            {!table.view && (
              <Facts
                large
                items={[
                  ["Rows", count(table.rows)],
                  ["Size", bytes(table.bytes)],
                  ["Files", count(table.files)],
                  ["Committed", dateTime(table.time)],
                  !!table.coverage && ["Coverage", table.coverage.state],
                  !chosen && !!dataset?.jobs && ["Freshness", <Behind dataset={dataset} />],
                ]}
              />
            )}
            <Tabs
              tabs={[
                !table.view &&
                  can(needs.TableRows) && {
                    id: "rows",
                    label: "Rows",
                    content: (
                      <TableRows
                        key={`${chosen} ${chosen && table.version}`}
                        name={name}
                        current={chosen ? table.version : (newest.data?.version ?? table.version)}
                      />
                    ),
                  },
                { id: "schema", label: "Columns", content: <Columns table={table} /> },
                {
                  id: "definition",
                  label: "Definition",
                  content: (
                    <Suspense fallback={<Loading />}>
                      <Definition table={table} dataset={dataset} />
                    </Suspense>
                  ),
                },
                {
                  id: "checks",
                  label: "Checks",
                  count: failedChecks?.length,
                  content: <Checks table={table} dataset={dataset} />,
                },
                healthTab(dataset),
                !!dataset && {
                  id: "freshness",
                  label: "Freshness and cost",
                  content: (
                    <>
                      <Freshness dataset={dataset} />
                      <Cost dataset={dataset} />
                    </>
                  ),
                },
                !table.view && {
                  id: "versions",
                  label: "Versions",
                  content: <Versions name={name} newest={newest.data?.version ?? 0} />,
                },
                { id: "usage", label: "Lineage", content: <Usage dataset={dataset} /> },
              ]}
            />
          </>
        )}
      </Load>
    </Page>
  );
}
