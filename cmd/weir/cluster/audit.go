package cluster

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
)

func auditCommand(c *client.Conn) *cobra.Command {
	var p api.AuditParams
	var review bool
	var allowed string
	cmd := &cobra.Command{
		Use: "audit", Short: "Show the audit log", Args: cobra.NoArgs,
		Long: `Shows who changed the cluster, and who read, granted or dropped what in its lake, from which address
and with which result. It shows the newest 1,000 entries that match, the newest last.

With --access, it lists the jobs and DAGs whose submitter lacks a privilege that they need, and exits
with 1 if there are any. It needs the lake. Run it with the new weir before you upgrade a cluster.`,
		Example: `  weir audit
  weir audit --object gold.orders --since 30d
  weir audit --user anna@example.com --since 2026-01-01 --until 2026-02-01
  weir audit --access --files-allow /data/landing`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case review && p != (api.AuditParams{}):
				return errors.New("--access checks all jobs and DAGs: leave out the filters")
			case review:
				return reviewAccess(cmd.Context(), c, allowed)
			case allowed != "":
				return errors.New("--files-allow is for --access: add that")
			}
			all, err := c.API.SearchAuditLog(cmd.Context(), p)
			if err != nil {
				return err
			}
			if all.Warning != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", all.Warning)
			}
			if all.Next != "" {
				defer fmt.Fprintln(cmd.ErrOrStderr(), "for older entries, use --until", all.Next)
			}
			return c.Print(all.Changes, func(w io.Writer) {
				fmt.Fprintln(w, "AT\tWHO\tROLE\tFROM\tWHAT\tANSWER")
				for _, x := range all.Changes {
					what, answer := x.What, fmt.Sprint(x.Status)
					for _, key := range slices.Sorted(maps.Keys(x.With)) {
						what += " " + key + "=" + x.With[key]
					}
					if x.Error != "" {
						answer += " " + cli.FirstLine(x.Error)
					}
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", x.At.Format(time.RFC3339), x.Who, x.Role, x.From, what, answer)
				}
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&p.Since, "since", "", "earliest time, such as 2026-01-31T12:00:00Z, a day in UTC, or an age such as 30d")
	f.StringVar(&p.Until, "until", "", "first time that is left out, in the same forms")
	f.StringVar(&p.User, "user", "", "name or ID of the user or token")
	f.StringVar(&p.Object, "object", "", "name of a table, a database, a topic, a job or another object")
	f.BoolVar(&review, "access", false, "list the jobs and DAGs that lack a privilege, in place of the log")
	f.StringVar(&allowed, "files-allow", "", "with --access, the value that the job managers have for files.allow")
	return cmd
}
