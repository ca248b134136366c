package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/formats/record"
)

// mostOrigins is how many rows weir origin tells of.
const mostOrigins = 20

// An origin is what is known of a row of a result.
type origin struct {
	Row     string      `json:"row,omitempty"`
	From    *flow.Place `json:"from"` // null: the row does not say
	Version int64       `json:"version,omitempty"`
	Epoch   string      `json:"epoch,omitempty"` // the checkpoint that wrote it; "": another program did, or the table's log does not say any more
	Written time.Time   `json:"written"`
	// Sample has the row as the source and the steps made it; nil: it is not in the sample of the flow.
	Sample []flow.Sample `json:"sample,omitempty"`
}

func originCommand(c *client.Conn) *cobra.Command {
	var sink string
	cmd := &cobra.Command{
		Use: "origin FLOW.yaml ORIGIN | COLUMN=VALUE... [-- KEY=VALUE ...]", Short: "Show the provenance of a row that a flow wrote", Args: cobra.MinimumNArgs(2),
		Long: `Shows where a row was read, which steps it passed and when it was written. Identify the row by the
value of its origin() column, or by the values of columns in the flow's table.`,
		Example: `  weir origin prices.yaml sku=A1
  weir origin prices.yaml 'prices orders/3:1207'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			job, params, rest, err := flowOf(cmd, c, args)
			if err != nil {
				return err
			}
			f, ok := job.(*flow.Flow)
			if !ok {
				return source.WrongKind(args[0], source.SQLJobFile, source.FlowFile.Name)
			}
			parts, err := f.Explain(params)
			if err != nil {
				return err
			}
			var all []origin
			name, path := "", ""
			if p, ok := flow.PlaceOf(strings.Join(rest, " ")); ok && partNamed(parts, p.Source) != nil {
				all = []origin{{From: &p}}
			} else {
				values := map[string]string{}
				if err := cli.ParsePairs("column", rest, values); err != nil {
					return err
				}
				if name, path, err = f.Table(params, sink); err != nil {
					return err
				}
				t, err := tableOf(cmd.Context(), c, path)
				if err != nil {
					return err
				}
				if all, err = rowsOf(cmd.Context(), t, values); err != nil {
					return fmt.Errorf("%s: %w", path, err)
				}
			}
			steps := stepsOf(parts, name)
			if table := f.SampleTable(); table != "" {
				if err := addSamples(cmd.Context(), c, table, all, steps); err != nil {
					return err
				}
			}
			return c.Print(map[string]any{"rows": all, "steps": steps}, func(w io.Writer) {
				for _, o := range all {
					if o.Row != "" {
						fmt.Fprintf(w, "row:\t%s\n", o.Row)
					}
					fmt.Fprintf(w, "read:\t%s\n", o.read(parts))
					if !o.Written.IsZero() {
						by := "another program"
						if o.Epoch != "" {
							by = "checkpoint " + o.Epoch
						}
						fmt.Fprintf(w, "written:\t%s by %s, version %d of %s\n", o.Written.UTC().Format(time.RFC3339), by, o.Version, path)
					}
					if f.SampleTable() != "" {
						o.printSample(w, steps)
					}
				}
				for i, p := range steps {
					fmt.Fprintf(w, "%s\t%s %s\n", map[bool]string{true: "steps:"}[i == 0], p.Name, p.Does)
				}
			})
		},
	}
	cli.AddParams(cmd, "the flow")
	cmd.Flags().StringVar(&sink, "sink", "", "sink whose table holds the row (default: the first sink)")
	return cmd
}

func partNamed(parts []flow.Part, name string) *flow.Part {
	for i := range parts {
		if parts[i].Name == name {
			return &parts[i]
		}
	}
	return nil
}

// stepsOf returns what a row passes between the sources and a sink, "" for all; the way is that of the graph.
func stepsOf(parts []flow.Part, sink string) (out []flow.Part) {
	reads := map[string]bool{} // parts that others hand rows to
	for _, p := range parts {
		for _, to := range p.To {
			reads[to] = true
		}
	}
	for _, p := range parts {
		if reads[p.Name] && (len(p.To) > 0 || sink == "" || p.Name == sink) {
			out = append(out, p)
		}
	}
	return out
}

// read says where a row was read.
func (o *origin) read(parts []flow.Part) string {
	if o.From == nil {
		return "the row does not say: add a column to the flow, select: {origin: origin()}, or it is made of several"
	}
	kind, what := "", "offset"
	if p := partNamed(parts, o.From.Source); p != nil {
		kind = p.Kind
	}
	switch kind {
	case "files", "tail":
		what = "line"
	case "delta":
		what = "row"
	case "http", "webhook":
		what = "item"
	case "syslog", "lines", "exec":
		what = "record"
	}
	if o.From.Offset < 0 {
		return fmt.Sprintf("by %s (%s) of %s", o.From.Source, kind, o.From.Split)
	}
	text := fmt.Sprintf("by %s (%s) from %s, %s %d", o.From.Source, kind, o.From.Split, what, o.From.Offset)
	if !o.From.Tick.IsZero() {
		text += ", at " + o.From.Tick.UTC().Format(time.RFC3339)
	}
	return text
}

// rowsOf finds the rows of a table that have some values.
func rowsOf(ctx context.Context, t *deltalake.Table, values map[string]string) (all []origin, err error) {
	s := t.Latest()
	for name := range values {
		if s.Schema().Index(name) < 0 {
			var known []string
			for _, f := range s.Schema().Fields {
				known = append(known, f.Name)
			}
			return nil, fmt.Errorf("it has no column %s: there are %s", cmp.Or(name, `""`), strings.Join(known, ", "))
		}
	}
	files := map[string][]int{} // rows of all by the files that hold them
	enough := errors.New("enough")
	for _, file := range s.Files() {
		err := s.ReadFiles(ctx, []*deltalake.AddFile{file}, deltalake.ScanOptions{}, func(b *deltalake.Batch) error {
			for i := range b.Len {
				if !has(b, i, values) {
					continue
				}
				o := origin{Row: record.Row{Batch: b, At: int32(i)}.String(), Written: time.UnixMilli(file.ModificationTime)}
				for _, c := range b.Columns {
					if c.Type.Kind == column.KindString && !c.Null(i) {
						if p, ok := flow.PlaceOf(string(c.Bytes(i))); ok && o.From == nil {
							o.From = &p
						}
					}
				}
				files[file.Path] = append(files[file.Path], len(all))
				if all = append(all, o); len(all) == mostOrigins {
					return enough
				}
			}
			return nil
		})
		if errors.Is(err, enough) {
			break
		}
		if err != nil {
			return nil, err
		}
	}
	if len(all) == 0 {
		return nil, errors.New("no row has these values")
	}
	history, err := t.History(ctx, 0)
	if err != nil {
		return nil, err
	}
	for _, h := range history {
		step, err := t.Follow(ctx, deltalake.Cursor{Version: h.Version}, deltalake.FollowOptions{OnChange: deltalake.AppendsOnly, ByCommit: true})
		if err != nil {
			continue // the log does not tell of it any more
		}
		for _, file := range step.Files {
			for _, i := range files[file.Path] {
				if step.Next.Version == h.Version+1 {
					all[i].Version, all[i].Written, all[i].Epoch = h.Version, h.Time, h.Info.OperationParameters["epochId"]
				}
			}
		}
	}
	return all, nil
}

func has(b *deltalake.Batch, i int, values map[string]string) bool {
	for name, want := range values {
		v := b.Column(name)
		if v.Null(i) || column.ScalarAt(v, i).Text() != want {
			return false
		}
	}
	return true
}
