package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/memtune"
)

const exchangeFarName = "exchange-far"

func exchangeCommand() *cobra.Command {
	amount, output := memtune.ByteSize(8<<30), cli.Format("")
	cmd := &cobra.Command{
		Use: "exchange", Short: "Measure the throughput of data exchange between two processes", Args: cobra.NoArgs,
		Long: `Sends checksummed frames of 64 KiB to another process on this machine, over a Unix socket and over
TCP. It prints the bytes per second, and the bytes per CPU second of both processes together.`,
		Example: `  weir bench exchange --bytes 1GiB`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			self, err := os.Executable()
			if err != nil {
				return err
			}
			ctx, stop := cli.UntilEnd(cmd.Context())
			defer stop()
			r, err := bench.Exchange(ctx, bench.ExchangeOptions{Bytes: int64(amount), Far: func(ctx context.Context, args ...string) *exec.Cmd {
				return exec.CommandContext(ctx, self, append([]string{"bench", exchangeFarName}, args...)...)
			}})
			if err != nil {
				return err
			}
			if output == "json" {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(r)
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 4, 2, ' ', tabwriter.AlignRight)
			fmt.Fprintln(w, "\tGB/s\tGB/CPU s\t")
			fmt.Fprintf(w, "unix socket\t%.2f\t%.2f\t\n", r.Unix.PerSecond/1e9, r.Unix.PerCPU/1e9)
			fmt.Fprintf(w, "TCP\t%.2f\t%.2f\t\n", r.TCP.PerSecond/1e9, r.TCP.PerCPU/1e9)
			return w.Flush()
		},
	}
	cli.AddFormat(cmd, &output)
	cmd.Flags().Var(&amount, "bytes", "amount of data to send")
	return cmd
}

// exchangeFarCommand is the other process of weir bench exchange.
func exchangeFarCommand() *cobra.Command {
	return &cobra.Command{
		Use: exchangeFarName + " LISTEN FROM", Hidden: true, Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return bench.ExchangeFar(args[0], args[1], cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
}
