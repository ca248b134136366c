package report

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/table"
	deltadriver "github.com/weirstream/weir/connectors/delta/driver"
	gendriver "github.com/weirstream/weir/connectors/gen/driver"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/examples/retail"
	"github.com/weirstream/weir/examples/retail/load"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/sqljob"
)

// Data says where a weir dev keeps its output.
type Data struct {
	Dir      string            // the value of --dir
	Lake     string            // the value of --lake; empty for the lake in Dir
	Settings map[string]string // of the cluster
	Secrets  string            // the folder of the secrets that they refer to
}

// devReport is DEMO_DIR/report.json.
type devReport struct {
	Seconds    float64                 `json:"seconds"` // from the start of the process to the last finished epoch
	Input      string                  `json:"input,omitempty"`
	Topics     map[string]topicReport  `json:"topics"`
	SinkTopics map[string]topicReport  `json:"sink_topics"`
	Tables     map[string]*tableReport `json:"tables"`
}

type topicReport struct {
	Records int64 `json:"records"`
}

type tableReport struct {
	Path    string   `json:"path"` // relative to the folder of the report
	Rows    int64    `json:"rows"`
	Version int64    `json:"version"`
	Bytes   int64    `json:"bytes"`
	Files   int      `json:"files"`
	Key     []string `json:"key"` // columns that identify a row
}

// AllRead reports that every source has read what the topics hold: nothing waits,
// and as many records left the sources as were loaded. A source that cannot tell
// what waits is read when its job ends by itself.
func AllRead(infos []jobmanager.Info, held map[string]int64) bool {
	for _, i := range infos {
		if i.Phase.Terminal() {
			continue
		}
		if i.Phase != "running" || sqljob.Rebuilding(&i.Plan.Graph) != nil || i.Unsettled() {
			return false
		}
		for _, op := range i.Plan.Graph.Operators {
			if op.Kind != dataflow.KindSource {
				continue
			}
			at := slices.IndexFunc(i.Operators, func(o jobmanager.OperatorInfo) bool { return o.Operator == op.Name })
			if at < 0 {
				return false // a report may lack a subtask that is busy
			}
			o := &i.Operators[at]
			if sqljob.EmittedConstants(&op, o.Watermark) {
				continue
			}
			if gendriver.Ends(op.Connector) && o.Watermark != dataflow.MaxTime {
				return false // its lag counts only the rows that are due at its rate
			}
			want := int64(0) // what waits is known as of the last answer only
			for _, topic := range strings.Split(op.Connector.Options["topics"], ",") {
				want += held[topic]
			}
			unread := o.Lag - i.Hints.NextRound[op.Name] // the drain reads those
			if unread > 0 || !o.LagKnown || i.Restarts == 0 && i.Attempt == 1 && o.Out < want {
				return false
			}
		}
	}
	return len(infos) > 0 // all have ended
}

// Write writes report.json and says what the tables hold.
func (d Data) Write(ctx context.Context, out *cli.Progress, started time.Time,
	infos []jobmanager.Info, feed *load.Feed) error {
	r := devReport{Seconds: time.Since(started).Seconds(), Topics: map[string]topicReport{}, SinkTopics: map[string]topicReport{}, Tables: map[string]*tableReport{}}
	if feed != nil {
		r.Input = feed.Label
	}
	for name, n := range feed.Topics() {
		r.Topics[name] = topicReport{n}
	}
	for _, i := range infos {
		for _, op := range i.Plan.Graph.Operators {
			if op.Kind != dataflow.KindSink {
				continue
			}
			switch op.Connector.Kind {
			case "delta", view.Kind:
				t, err := d.table(ctx, op.Connector.Options["path"])
				if err != nil {
					return err
				}
				r.Tables[op.Connector.Options["path"]] = t
			case "kafka":
				n, err := d.records(ctx, op.Connector.Options["topic"])
				if errors.Is(err, kerr.TopicAuthorizationFailed) { // a sink may be allowed only to write
					out.Linef("the records of topic %s are not counted, which needs READ on it", op.Connector.Options["topic"])
					continue
				}
				if err != nil {
					return err
				}
				r.SinkTopics[op.Connector.Options["topic"]] = topicReport{n}
			}
		}
	}
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	path := filepath.Join(d.Dir, "report.json")
	if err := os.WriteFile(path, append(b, '\n'), 0o644); err != nil {
		return err
	}
	return d.sayTables(ctx, out, r, path)
}

// Location returns where a table of the lake is: a path, or a URI with the lake's
// options.
func (d Data) Location(name string) string {
	switch {
	case d.Lake == "":
		return filepath.Join(d.Dir, "lake", name)
	case strings.Contains(d.Lake, "://"):
		at, options, ok := strings.Cut(d.Lake, "?")
		if ok {
			options = "?" + options
		}
		return strings.TrimSuffix(at, "/") + "/" + name + options
	}
	return filepath.Join(d.Lake, name)
}

// Shown is a location for people: below --dir without it, and never with options,
// which may hold secrets.
func (d Data) Shown(location string) string {
	if strings.Contains(location, "://") {
		return cli.WithoutOptions(location)
	}
	if rel, err := filepath.Rel(d.Dir, location); err == nil {
		return rel
	}
	return location
}

// open returns a table of the lake, which a sink names by a path or as SQL does, and where it is.
func (d Data) open(ctx context.Context, path string) (t *deltalake.Table, at string, err error) {
	if at, err = deltadriver.Find(ctx, cloud.Open, path, d.Location("")); err == nil {
		t, err = table.Open(ctx, at)
	}
	return t, at, err
}

func (d Data) table(ctx context.Context, path string) (*tableReport, error) {
	t, at, err := d.open(ctx, path)
	if err != nil {
		return nil, err
	}
	s := t.Latest()
	rows, ok := s.NumRows()
	if !ok {
		return nil, fmt.Errorf("table %s has files without statistics", path)
	}
	return &tableReport{Path: d.Shown(at), Rows: rows, Version: s.Version(), Bytes: s.SizeBytes(), Files: s.NumFiles(), Key: retail.TableKeys[path]}, nil
}
