package web

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
)

func (s *server) changeOperations() []operation {
	lastID := huma.Param{Name: lastEventID, In: "header", Schema: &huma.Schema{Type: huma.TypeString},
		Description: "The id of the last event that was received. Without it, or if the events after it are not available, the stream has a reload event."}
	return []operation{
		{name: "Changes", route: "GET /events", role: token.Viewer, viewer: everything, // figureSources applies the views of figures
			handler: handler{query: append(slices.Clone(changeParameters()), parameter{Param: lastID}), out: reflect.TypeFor[*api.ChangeStream](), serve: s.streamChanges},
			summary: "Follow the changes of jobs, checkpoints, task managers, DAG runs and the leader"},
	}
}

const (
	lastEventID = "Last-Event-ID"
	maxStreams  = 256 // a quarter of the requests that a job manager serves at a time
)

var changeParameters = sync.OnceValue(func() []parameter { return parametersOf(reflect.TypeFor[api.ChangeParams]()) })

// eventsResponse describes server-sent events whose data is an Event. Its schema is that of one of them, with some more fields.
func eventsResponse[Event any](types huma.Registry, doc, dataDoc string, more map[string]string) *huma.Response {
	data := &huma.Schema{Type: huma.TypeString, Description: dataDoc}
	data.Extensions = map[string]any{"contentMediaType": jsonText, "contentSchema": types.Schema(reflect.TypeFor[Event](), true, "")}
	event := &huma.Schema{Type: huma.TypeObject, Required: []string{"data"}, Properties: map[string]*huma.Schema{"data": data}}
	for name, doc := range more {
		event.Properties[name] = &huma.Schema{Type: huma.TypeString, Description: doc}
	}
	return &huma.Response{Description: "Server-sent events. " + doc, Content: content(api.EventStream, event)}
}

func changesResponse(types huma.Registry) *huma.Response {
	doc := "The response stays open if the header Accept names " + api.EventStream + ". Otherwise it ends after the events that there are."
	return eventsResponse[api.Change](types, doc, "The change.", map[string]string{"id": "The id of the change.", "event": "The kind of the change."})
}

func beginEvents(w http.ResponseWriter) {
	w.Header().Set("Content-Type", api.EventStream)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // for nginx
}

func (s *server) streamChanges(w http.ResponseWriter, r *http.Request, _ view) error {
	var p api.ChangeParams
	if err := decodeQuery(r.URL.Query(), changeParameters(), &p); err != nil {
		return err
	}
	if err := s.streams.enter(maxStreams, "streams of changes"); err != nil {
		return err
	}
	defer s.streams.leave()
	beginEvents(w)
	// Whatever ends the stream, the client connects again and learns the reason then.
	_ = s.jobs.WhileLeading(r.Context(), func(ctx context.Context) error {
		return s.changes.stream(ctx, w, r, func() error {
			_, err := s.tokens.Who(tokenOf(r))
			return err
		}, s.figureSources(r, p)...)
	})
	return nil
}

// stream writes events until ctx ends, the client is gone or authorized fails.
func (f *changeFeed) stream(ctx context.Context, w http.ResponseWriter, r *http.Request, authorized func() error, figures ...figureSource) error {
	defer f.watch()()
	wake := clock.Wall().NewTimer(api.HeartbeatInterval)
	defer wake.Stop()
	for id, written := r.Header.Get(lastEventID), clock.Wall().Monotonic(); ; {
		events, more := f.after(id)
		if len(events) == 0 && clock.Wall().Monotonic()-written >= api.HeartbeatInterval {
			events = []api.Change{{ID: id, Kind: api.Heartbeat}}
		}
		if err := authorized(); err != nil {
			return err
		}
		if len(events) > 0 {
			id = events[len(events)-1].ID
		}
		wrote, err := writeEvents(w, id, events, figures)
		if err != nil || !strings.Contains(r.Header.Get("Accept"), api.EventStream) {
			return err
		}
		if wrote {
			written = clock.Wall().Monotonic()
		}
		if err := http.NewResponseController(w).Flush(); err != nil {
			return err
		}
		if len(figures) > 0 {
			wake.Reset(clock.InStep(clock.Wall(), watchInterval))
		} else {
			wake.Reset(written + api.HeartbeatInterval - clock.Wall().Monotonic())
		}
		select {
		case <-more:
		case <-wake.C():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// writeEvents writes some changes and the figures that are due. id is that of the newest change.
func writeEvents(w io.Writer, id string, changes []api.Change, figures []figureSource) (wrote bool, err error) {
	for _, e := range changes {
		data, err := json.Marshal(e) // which has no line break
		if err == nil {
			_, err = fmt.Fprintf(w, "id: %s\nevent: %s\ndata: %s\n\n", e.ID, e.Kind, secret.MaskJSON(data, nil))
		}
		if err != nil {
			return false, err
		}
	}
	for _, source := range figures {
		field := bytes.TrimSpace(source.next())
		if len(field) == 0 {
			continue
		}
		head, err := json.Marshal(api.Change{ID: id, Kind: source.kind})
		if err == nil {
			_, err = fmt.Fprintf(w, "event: %s\ndata: %s,%[1]q:%[3]s}\n\n", source.kind, head[:len(head)-1], field)
		}
		if err != nil {
			return false, err
		}
		wrote = true
	}
	return wrote || len(changes) > 0, nil
}
