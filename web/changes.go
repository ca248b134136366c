package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
)

func (s *server) changeOperations() []operation {
	lastID := huma.Param{Name: lastEventID, In: "header", Schema: &huma.Schema{Type: huma.TypeString},
		Description: "The id of the last event that was received. Without it, or if the events after it are not available, the stream has a reload event."}
	return []operation{
		{name: "Changes", route: "GET /events", role: token.Viewer, viewer: everything,
			handler: handler{query: []parameter{{Param: lastID}}, out: reflect.TypeFor[*api.ChangeStream](), serve: s.streamChanges},
			summary: "Follow the changes of jobs, checkpoints, task managers, DAG runs and the leader"},
	}
}

const (
	lastEventID = "Last-Event-ID"
	maxStreams  = 256 // a quarter of the requests that a job manager serves at a time
)

// changesResponse describes the stream. Its schema is that of one event.
func changesResponse(types huma.Registry) *huma.Response {
	text := func(doc string) *huma.Schema { return &huma.Schema{Type: huma.TypeString, Description: doc} }
	data := text("The change.")
	data.Extensions = map[string]any{"contentMediaType": jsonText, "contentSchema": types.Schema(reflect.TypeFor[api.Change](), true, "")}
	return &huma.Response{
		Description: "Server-sent events. The response stays open if the header Accept names " + api.EventStream + ". Otherwise it ends after the events that there are.",
		Content: content(api.EventStream, &huma.Schema{Type: huma.TypeObject, Required: []string{"data"},
			Properties: map[string]*huma.Schema{"id": text("The id of the change."), "event": text("The kind of the change."), "data": data}}),
	}
}

func (s *server) streamChanges(w http.ResponseWriter, r *http.Request, _ view) error {
	if err := s.streams.enter(maxStreams, "streams of changes"); err != nil {
		return err
	}
	defer s.streams.leave()
	w.Header().Set("Content-Type", api.EventStream)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // for nginx
	// Whatever ends the stream, the client connects again and learns the reason then.
	_ = s.jobs.WhileLeading(r.Context(), func(ctx context.Context) error {
		return s.changes.stream(ctx, w, r, func() error {
			_, err := s.tokens.Who(tokenOf(r))
			return err
		})
	})
	return nil
}

// stream writes events until ctx ends, the client is gone or authorized fails.
func (f *changeFeed) stream(ctx context.Context, w http.ResponseWriter, r *http.Request, authorized func() error) error {
	defer f.watch()()
	heartbeat := clock.Wall().NewTimer(api.HeartbeatInterval)
	defer heartbeat.Stop()
	for id, silent := r.Header.Get(lastEventID), false; ; {
		events, more := f.after(id)
		if len(events) == 0 && silent {
			events = []api.Change{{ID: id, Kind: api.Heartbeat}}
		}
		if err := authorized(); err != nil {
			return err
		}
		for _, e := range events {
			data, err := json.Marshal(e) // which has no line break
			if err == nil {
				_, err = fmt.Fprintf(w, "id: %s\nevent: %s\ndata: %s\n\n", e.ID, e.Kind, data)
			}
			if err != nil {
				return err
			}
			id = e.ID
		}
		if !strings.Contains(r.Header.Get("Accept"), api.EventStream) {
			return nil
		}
		if err := http.NewResponseController(w).Flush(); err != nil {
			return err
		}
		heartbeat.Reset(api.HeartbeatInterval)
		select {
		case <-more:
			silent = false
		case <-heartbeat.C():
			silent = true
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
