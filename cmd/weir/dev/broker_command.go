package dev

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/cmd/weir/cli"
)

// BrokerCommand is the embedded Kafka broker, in a process of its own: weir dev
// starts it as a child, tests start it by hand.
func BrokerCommand() *cobra.Command {
	var o broker.Options
	var topics []string
	cmd := &cobra.Command{
		Use: "broker", Short: "Run the embedded Kafka broker, a single node for development", Args: cobra.NoArgs,
		Long: `Runs the embedded Kafka broker by itself and prints its address. The broker is a single node without
replication and is meant for development and tests. Any Kafka client can connect to it.`,
		Example: `  weir broker --dir broker-data --topic orders:4`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			b, err := startBroker(o, topics)
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), b.Addr())
			ctx, stop := cli.UntilEnd(cmd.Context())
			defer stop()
			select {
			case <-ctx.Done():
				return b.Close()
			case err := <-b.Failed():
				return fmt.Errorf("the disk refused to keep what the broker wrote: %w: see that it has room and start the broker again", errors.Join(err, b.Close()))
			}
		},
	}
	cmd.Flags().StringVar(&o.Listen, "listen", "127.0.0.1:9092", "address to listen on; port 0 picks a free port")
	cmd.Flags().StringVar(&o.Dir, "dir", "", "folder for the data; without it, the data is lost when the broker stops")
	cmd.Flags().StringArrayVar(&topics, "topic", nil, "topic to create, as NAME:PARTITIONS; may be repeated")
	cmd.Flags().StringVar(&o.Advertise, "advertise", "", advertiseUsage)
	cmd.Flags().Int32Var(&o.AutoCreate, "auto-create-partitions", 0, autoCreateUsage)
	return cmd
}

const (
	advertiseUsage  = "HOST:PORT that the broker tells clients to use, such as a published port of a container (default: the address that each client reached)"
	autoCreateUsage = "let clients create topics on first use, with this many partitions (default: they cannot)"
)

func startBroker(o broker.Options, topics []string) (*broker.Broker, error) {
	listen := o.Listen
	if _, port, err := net.SplitHostPort(listen); err != nil {
		return nil, fmt.Errorf("--listen %q: want HOST:PORT: %w", listen, err)
	} else if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return nil, fmt.Errorf("--listen %q: want HOST:PORT: %w", listen, err)
	}
	o.Topics, o.Log = map[string]int32{}, slog.New(slog.NewTextHandler(os.Stderr, nil))
	for _, t := range topics {
		name, parts, ok := strings.Cut(t, ":")
		k, err := strconv.ParseInt(parts, 10, 32)
		if !ok || name == "" || err != nil || k < 1 {
			return nil, fmt.Errorf("--topic %q: want NAME:PARTITIONS", t)
		}
		o.Topics[name] = int32(k)
	}
	b, err := broker.Start(o)
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		return nil, fmt.Errorf("the broker cannot listen on %s: %w: choose another --listen", listen, op.Err)
	}
	if err != nil {
		return nil, fmt.Errorf("broker: %w", err)
	}
	return b, nil
}
