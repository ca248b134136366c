import { useQuery } from "@tanstack/react-query";
import { lazy, type ReactNode } from "react";
import { api, body, hasCode } from "./api/client";
import type { Subscription } from "./api/events";
import { MeContext } from "./api/session";
import { Login } from "./Login";
import { useRoute, type Route } from "./route";
import { Shell } from "./Shell";
import { Page } from "./ui/Page";
import { Empty, Load } from "./ui/States";
import { Home } from "./views/home/Home";
import { Jobs } from "./views/home/Jobs";

const Job = lazy(() => import("./views/job/Job"));
const Data = lazy(() => import("./views/data/Data"));
const TablePage = lazy(() => import("./views/data/TablePage"));
const TopicPage = lazy(() => import("./views/data/TopicPage"));
const Sql = lazy(() => import("./views/sql/Sql"));
const Dags = lazy(() => import("./views/dags/Dags"));
const Dag = lazy(() => import("./views/dags/Dag"));
const Queues = lazy(() => import("./views/letters/Queues"));
const Letters = lazy(() => import("./views/letters/Letters"));
const Flows = lazy(() => import("./views/canvas/Flows"));
const OpenFlow = lazy(() => import("./views/canvas/OpenFlow"));
const Deployments = lazy(() => import("./views/deploy/Deployments"));
const Cluster = lazy(() => import("./views/cluster/Cluster"));

interface View extends Subscription {
  section: string;
  content: ReactNode;
}

function viewOf({ path }: Route): View {
  const [section = "", first, second] = path;
  switch (section) {
    case "":
      return { section, content: <Home />, lineage: true };
    case "jobs":
      return first
        ? { section, content: <Job name={first} />, job: first }
        : { section, content: <Jobs />, lineage: true };
    case "data":
      return { section, content: <Data />, lineage: true };
    case "tables":
      if (first && second)
        return { section: "data", content: <TablePage database={first} table={second} />, lineage: true };
      break;
    case "topics":
      if (first && second)
        return { section: "data", content: <TopicPage connection={first} topic={second} />, lineage: true };
      break;
    case "sql":
      return { section, content: <Sql /> };
    case "dags":
      return { section, content: first ? <Dag name={first} run={second} /> : <Dags /> };
    case "dead-letters":
      return { section, content: first ? <Letters job={first} /> : <Queues />, lineage: true };
    case "flows":
      return { section, content: first ? <OpenFlow from={first} name={second ?? ""} /> : <Flows /> };
    case "deployments":
      return { section, content: <Deployments project={first} revision={second} />, lineage: second !== undefined };
    case "cluster":
    case "audit":
    case "history":
      return { section: "cluster", content: <Cluster tab={section} subject={path.slice(1).join("/")} /> };
  }
  const content = (
    <Page title="Page not found">
      <Empty title="This address names no page">
        Go to <a href="#">Home</a>, or search.
      </Empty>
    </Page>
  );
  return { section, content };
}

export function App({ signOnError }: { signOnError?: Error }): ReactNode {
  const route = useRoute();
  const me = useQuery({ queryKey: ["me"], queryFn: () => body(api.GET("/me")), staleTime: Infinity });
  if (hasCode(me.error, "unauthenticated")) return <Login expired={me.data !== undefined} signOnError={signOnError} />;
  const { section, content, ...subscription } = viewOf(route);
  const page = route.path.slice(0, section === "dags" ? 2 : undefined).join("/"); // the runs of a DAG share its page
  return (
    <Load query={me}>
      {(who) => (
        <MeContext value={who}>
          <Shell section={section} page={page} subscription={subscription}>
            {content}
          </Shell>
        </MeContext>
      )}
    </Load>
  );
}
