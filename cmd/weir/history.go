package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/rest"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/history"
	"github.com/weirstream/weir/schedule/book"
)

// happened answers GET /history, the newest first.
type happened struct {
	Events []history.Event `json:"events"`
	Wrong  []string        `json:"wrong,omitempty"` // tables that could not be read
}

// mostEvents is more than anybody reads.
const mostEvents = 10_000

// serveHistory tells what jobs, tasks and tables did.
func serveHistory(c *node.Cluster) http.HandlerFunc {
	lake, err := c.Lake()
	if err != nil {
		return func(w http.ResponseWriter, _ *http.Request) { rest.Refuse(w, http.StatusInternalServerError, err) }
	}
	tables := &history.Tables{Lake: lake, Clock: clock.Wall()}
	return func(w http.ResponseWriter, r *http.Request) {
		limit, err := 100, error(nil)
		if text := r.FormValue("limit"); text != "" {
			if limit, err = strconv.Atoi(text); err != nil || limit < 1 || limit > mostEvents {
				rest.Refuse(w, http.StatusBadRequest, fmt.Errorf("limit=%s: want a number up to %d", text, mostEvents))
				return
			}
		}
		ctx, cancel := context.WithTimeout(r.Context(), 10*time.Second)
		defer cancel()
		events, wrong, err := tables.Look(ctx)
		if err != nil {
			wrong = []string{fmt.Sprintf("the tables could not be read: %v", err)}
		}
		who := rest.Asker(r)
		if events, wrong, err = readable(ctx, tables.Lake, catalog.Person{Name: who.Name, Admin: who.Role.Allows(token.Admin)}, events, wrong); err != nil {
			rest.Refuse(w, http.StatusInternalServerError, err)
			return
		}
		slices.Sort(wrong)
		events = append(events, history.Jobs(c.Jobs.Jobs())...)
		c.Book().Look(func(s *book.State) { events = append(events, history.Runs(s)...) })
		var since time.Time // older events would not be shown
		if newest := history.Newest(slices.Clone(events), r.FormValue("of"), limit); len(newest) == limit {
			since = newest[limit-1].At
		}
		archived, err := runHistory{c}.events(ctx, r.FormValue("of"), since, limit)
		if err != nil {
			wrong = append(wrong, fmt.Sprintf("older DAG runs could not be read: %v", err))
		}
		events = append(events, archived...)
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(happened{append([]history.Event{}, history.Newest(events, r.FormValue("of"), limit)...), wrong})
	}
}

// readable leaves out what happened to tables of databases that somebody has no right to read.
func readable(ctx context.Context, lake string, who catalog.Person, events []history.Event, wrong []string) ([]history.Event, []string, error) {
	if lake == "" {
		return events, wrong, nil
	}
	names, err := catalog.Open(ctx, lake, clock.Wall())
	if err != nil {
		return nil, nil, err
	}
	rights, err := names.Rights(ctx)
	if err != nil {
		return nil, nil, err
	}
	hidden := func(table string) bool {
		database, _, deeper := strings.Cut(table, ".")
		if !deeper {
			database = catalog.Default
		}
		return rights.May(who, database, catalog.Select) != nil
	}
	return slices.DeleteFunc(events, func(e history.Event) bool { return hidden(e.Name) }),
		slices.DeleteFunc(wrong, func(text string) bool {
			table, ok := strings.CutPrefix(text, "table ")
			table, _, _ = strings.Cut(table, ":")
			return ok && hidden(table)
		}), nil
}

func (c *client) historyCommand() *cobra.Command {
	limit := 50
	cmd := &cobra.Command{
		Use: "history [NAME]", Short: "Show the history of jobs, DAGs and tables", Args: cobra.MaximumNArgs(1),
		Long: `Shows when jobs started and ended, with the last 5 failures and the last 20 rescales, moves and
upgrades of each. It also shows DAG runs with their tasks, and table versions with the job or task
that wrote them. The newest event comes last.

With the name of a job, a DAG or a table, it shows only the events of that one.`,
		Example: `  weir history
  weir history gold.carts --limit 10`,
		RunE: func(cmd *cobra.Command, args []string) error {
			q := url.Values{"limit": {strconv.Itoa(limit)}}
			if len(args) > 0 {
				q.Set("of", args[0])
			}
			var all happened
			if err := c.call(cmd.Context(), "GET", "/history?"+q.Encode(), nil, &all); err != nil {
				return err
			}
			if len(all.Events) == 0 && len(args) > 0 {
				return fmt.Errorf("nothing is known of %s: name a job, a DAG or a table such as gold.orders", args[0])
			}
			slices.Reverse(all.Events)
			for _, w := range all.Wrong {
				fmt.Fprintln(cmd.ErrOrStderr(), w)
			}
			return c.print(all.Events, func(w io.Writer) {
				fmt.Fprintln(w, "AT\tKIND\tNAME\tID\tWHAT\tBY\t")
				for _, e := range all.Events {
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", e.At.Format(time.RFC3339), e.Kind, e.Name, e.ID, e.What, e.By, firstLine(e.Text))
				}
			})
		},
	}
	cmd.Flags().IntVar(&limit, "limit", limit, "maximum number of events to show")
	return cmd
}
