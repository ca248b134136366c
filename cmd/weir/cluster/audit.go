package cluster

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
)

func auditCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "audit", Short: "Show the audit log", Args: cobra.NoArgs,
		Long: `Shows who changed the cluster, and who read, granted or dropped what in its lake, from which address
and with which result. The newest entry comes last.`,
		Example: `  weir audit`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := c.API.AuditLog(cmd.Context())
			if err != nil {
				return err
			}
			if all.Warning != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", all.Warning)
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
}
