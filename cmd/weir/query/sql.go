package query

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/process"
)

// Command starts weir-sql, which lies beside this executable or on the PATH.
func Command() *cobra.Command {
	return &cobra.Command{
		Use: "sql [STATEMENTS]", Short: "Run SQL on the Delta tables of a lake", DisableFlagParsing: true,
		Long: `Runs SQL on the Delta tables of a lake. The statements run in the separate program weir-sql, which
must be next to weir or on the PATH. weir sql --help lists its flags.

With --follow, weir itself prints the changes of a streaming query until it is interrupted. weir sql
--follow --help lists the flags of that.`,
		Example: `  weir sql "select count(*) from silver.orders"
  weir sql --follow "select status, count(*) from silver.orders group by status"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !asksToFollow(args) {
				return process.RunSQL(cmd, args)
			}
			follow := FollowCommand()
			follow.SetArgs(args)
			follow.SetOut(cmd.OutOrStdout())
			follow.SetErr(cmd.ErrOrStderr())
			return follow.ExecuteContext(cmd.Context())
		},
	}
}

// VerifyCommand is a command of weir-sql's.
func VerifyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "verify [VIEW | JOB]", Short: "Check materialized views against a batch computation of their queries",
		DisableFlagParsing: true,
		Long:               `Recomputes views in the separate program weir-sql. weir verify --help lists its flags.`,
		Example:            `  weir verify gold.revenue`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return process.RunSQL(cmd, append([]string{"verify-view"}, args...))
		},
	}
}
