import type { ReactNode } from "react";
import type { Schema } from "../../api/client";
import { useLineage, useTables, useTopics } from "../../api/queries";
import { rate } from "../../format";
import { datasetHref, href } from "../../route";
import { Badge } from "../../ui/Badge";
import { Filter, useFilter } from "../../ui/Controls";
import { List, type Column } from "../../ui/List";
import { Card, Page } from "../../ui/Page";
import { Empty, Failure, Load } from "../../ui/States";
import { matches, Name } from "../../ui/Text";
import { freshness } from "../home/LineageGraph";

interface Entry {
  name: string;
  page: string;
}

function columnsOf<T extends Entry>(lineage?: Schema["Lineage"]): Column<T>[] {
  const byPage = new Map(lineage?.datasets.map((d) => [datasetHref(d.dataset), d]));
  const known = (cell: (d: Schema["LineageDataset"]) => ReactNode) => (entry: T) => {
    const dataset = byPage.get(entry.page);
    return dataset ? cell(dataset) : "–";
  };
  return [
    { title: "Name", cell: ({ name, page }) => <Name text={name} to={page} /> },
    { title: "State", cell: known((d) => <Badge state={d.state} />) },
    { title: "Updated", cell: known((d) => freshness(d, lineage!.at)) },
    { title: "Rate", kind: "number", cell: known((d) => rate(d.rows_per_second)) },
    {
      title: "Written by",
      cell: known((d) => <Name text={[...(d.jobs ?? []), ...(d.dags ?? [])].join(", ") || "–"} />),
    },
  ];
}

export default function Data(): ReactNode {
  const filter = useFilter();
  const { data: lineage } = useLineage();
  const wanted = ({ name }: Entry): boolean => matches(filter, name);
  return (
    <Page title="Data" actions={<Filter label="Filter by name" />}>
      <Card title="Tables" flush>
        <Load query={useTables()}>
          {(tables) => (
            <List
              label="Tables"
              first={25}
              rows={tables
                .map(({ database, table }) => ({
                  name: `${database}.${table}`,
                  page: href(["tables", database, table]),
                }))
                .filter(wanted)}
              columns={columnsOf(lineage)}
              empty={
                filter ? (
                  <Empty title="No table matches the filter" />
                ) : (
                  <Empty title="The lake has no table that you may see">A job or an SQL statement creates one.</Empty>
                )
              }
            />
          )}
        </Load>
      </Card>
      <Card title="Topics" flush>
        <Load query={useTopics()}>
          {({ topics, errors }) => {
            const rows = topics
              .map((t) => ({ ...t, name: t.topic, page: href(["topics", t.connection, t.topic]) }))
              .filter(wanted);
            return (
              <>
                {errors.map((error, i) => (
                  <Failure key={i} error={error} />
                ))}
                <List
                  label="Topics"
                  first={25}
                  rows={rows}
                  columns={[
                    ...columnsOf<(typeof rows)[number]>(lineage),
                    { title: "Partitions", kind: "number", cell: (t) => t.partitions },
                    { title: "Connection", cell: (t) => <Name text={t.connection} /> },
                  ]}
                  empty={
                    <Empty
                      title={filter ? "No topic matches the filter" : "The cluster's Kafka connections have no topic"}
                    />
                  }
                />
              </>
            );
          }}
        </Load>
      </Card>
    </Page>
  );
}
