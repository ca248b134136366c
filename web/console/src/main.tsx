import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import "@xyflow/react/dist/base.css";
import "uplot/dist/uPlot.min.css";
import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/components.css";
import "./styles/graph.css";
import "./styles/layers.css";
import "./styles/views.css";
import { lineageQuery, queries } from "./api/queries";
import { finishSignOn } from "./api/signOn";
import { App } from "./App";

function start(signOnError?: Error): void {
  if (!location.hash) void queries.prefetchQuery(lineageQuery); // beside the request for the user, not after it
  createRoot(document.getElementById("root")!).render(
    <QueryClientProvider client={queries}>
      <App signOnError={signOnError} />
    </QueryClientProvider>,
  );
}

finishSignOn().then((stays) => {
  if (stays) start();
}, start);
