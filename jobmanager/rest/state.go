package rest

import (
	"context"
	"fmt"
	"net/http"

	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
)

// A StateRequest names state in a checkpoint of a job.
type StateRequest struct {
	Checkpoint dataflow.Epoch      `json:"checkpoint,omitempty"` // 0: the newest
	Operator   dataflow.OperatorID `json:"operator,omitempty"`   // to get or export
	Key        *string             `json:"key,omitempty"`        // to get, as on the command line; nil: the broadcast state
	To         string              `json:"to,omitempty"`         // the table to export to
}

// A StateReader reads keyed state. It answers with the Listing, KeyState and Exported of package statetable, which
// this package does not import, so that its users need not link the state store.
type StateReader interface {
	ListState(ctx context.Context, job string, r StateRequest) (any, error)
	GetState(ctx context.Context, job string, r StateRequest) (any, error)
	ExportState(ctx context.Context, job string, r StateRequest) (any, error)
}

// ServeState adds the routes that read state. None of them is a GET, so that the audit log has who asked.
func ServeState(mux *Mux, reader StateReader) {
	mux.Route("POST /jobs/{id}/state/list", token.Operator, stateHandler(reader.ListState))
	mux.Route("POST /jobs/{id}/state/get", token.Operator, stateHandler(reader.GetState))
	mux.Route("POST /jobs/{id}/state/export", token.Submitter, stateHandler(reader.ExportState))
}

func stateHandler(read func(context.Context, string, StateRequest) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var req StateRequest
		if r.ContentLength != 0 {
			if err := decodeBody(r, &req); err != nil {
				answer(w, nil, err)
				return
			}
		}
		Note(r, "operator", fmt.Sprintf("%.200s", req.Operator))
		Note(r, "to", savepoint.Public(req.To))
		if req.Key != nil {
			Note(r, "key", fmt.Sprintf("%.200s", *req.Key))
		}
		if req.Checkpoint != 0 {
			Note(r, "checkpoint", fmt.Sprint(req.Checkpoint))
		}
		v, err := read(r.Context(), r.PathValue("id"), req)
		answer(w, v, err)
	}
}
