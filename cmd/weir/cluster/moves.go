package cluster

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/internal/clock"
)

func movesCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "moves", Short: "Show the load of each task manager, and the jobs that are about to move", Args: cobra.NoArgs,
		Long: `Shows how many processors each task manager's jobs keep busy, beside its share of the whole load. It then
lists the moves that would even this out, and the jobs that stay where they are. It changes nothing: the
leader makes the moves by itself, unless it has --stay-put.`,
		Example: `  weir nodes moves`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			b, err := c.API.Balance(cmd.Context())
			if err != nil {
				return err
			}
			return c.Print(b, func(w io.Writer) { printBalance(w, b, clock.Wall().Now()) })
		},
	}
}

func printBalance(w io.Writer, b api.Balance, now time.Time) {
	fmt.Fprintln(w, "NODE\tLOAD OF JOBS\tSHARE")
	for _, n := range b.Nodes {
		fmt.Fprintf(w, "%s\t%.2f\t%.2f\n", cmp.Or(n.Node, "job manager's own"), n.Load, n.Share)
	}
	if len(b.Moves) == 0 {
		fmt.Fprintln(w, "\nNo move is planned.")
	} else {
		fmt.Fprintln(w, "\nJOB\tFROM\tTO\tSTATE\tREASON\tWHEN")
	}
	for _, m := range b.Moves {
		reason, when := "load", "in its turn"
		if m.Spreads {
			reason = "uneven job"
		}
		switch wait := m.At.Sub(now).Round(time.Second); {
		case b.StayPut:
			when = "never (--stay-put)"
		case m.UnderWay:
			when = "under way"
		case wait > 0:
			when = "in " + wait.String()
		}
		from, to := strings.Join(m.From, ","), strings.Join(m.To, ",")
		fmt.Fprintf(w, "%s\t%s\t%s\t%.1f MB\t%s\t%s\n", m.Pipeline, from, to, float64(m.Bytes)/1e6, reason, when)
	}
	for _, p := range b.Pinned {
		fmt.Fprintf(w, "%s stays: %s.\n", p.Pipeline, p.Reason)
	}
}
