package web

import (
	"context"
	"fmt"
	"net/http"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/node/savepoints"
)

func (s *server) stateOperations() []operation {
	return []operation{
		{name: "ListState", route: "POST /jobs/{id}/state/list", role: token.Operator, handler: readState(s, savepoints.StateTables.List),
			summary: "List the operators with keyed state in a checkpoint"},
		{name: "GetState", route: "POST /jobs/{id}/state/get", role: token.Operator, verbatim: true,
			handler: readState(s, savepoints.StateTables.Get),
			summary: "Get the state of one key in a checkpoint"},
		{name: "ExportState", route: "POST /jobs/{id}/state/export", role: token.Submitter, handler: readState(s, savepoints.StateTables.Export),
			summary: "Write the state of an operator to a new Delta table"},
	}
}

func readState[Out any](s *server, read func(savepoints.StateTables, context.Context, string, api.StateRequest) (Out, error)) handler {
	return withOptionalBody(func(r *http.Request, req api.StateRequest) (Out, error) {
		note(r, "operator", fmt.Sprintf("%.200s", req.Operator))
		note(r, "to", savepoint.Public(req.To))
		if req.Key != nil {
			note(r, "key", fmt.Sprintf("%.200s", *req.Key))
		}
		if req.Checkpoint != 0 {
			note(r, "checkpoint", fmt.Sprint(req.Checkpoint))
		}
		return read(s.cluster.State(), r.Context(), r.PathValue("id"), req)
	})
}
