package catalog

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/catalog/hms"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/clock"
)

// Command is weir catalog.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "catalog", Short: "List the tables of a lake, or share them as a Hive Metastore",
		Long: `The catalog maps names such as silver.orders to the Delta tables and views of a lake. These commands
list it, and share it with programs that use a Hive Metastore. To describe or change its entries, use
SHOW, DESCRIBE, CREATE, ALTER and DROP in weir sql.`,
		Example: `  weir catalog list`,
	}
	cmd.AddCommand(listCommand(), serveCommand(), followCommand())
	return cmd
}

func listCommand() *cobra.Command {
	var lake string
	var output cli.Format
	cmd := &cobra.Command{
		Use: "list [DATABASE]", Short: "List tables and their locations", Args: cobra.MaximumNArgs(1),
		Long: `Lists the tables of all databases, or of one, with the location of each.`,
		Example: `  weir catalog list
  weir catalog list silver -o json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := catalog.Open(cmd.Context(), lake, clock.Wall())
			if err != nil {
				return err
			}
			databases := args
			if len(args) == 0 {
				if databases, err = c.Databases(cmd.Context()); err != nil {
					return err
				}
			}
			all := []*catalog.Entry{}
			for _, d := range databases {
				if _, err := c.Database(cmd.Context(), d); err != nil {
					return err
				}
				names, err := c.Tables(cmd.Context(), d)
				if err != nil {
					return err
				}
				for _, n := range names {
					e, err := c.Table(cmd.Context(), d, n)
					if err != nil {
						return err
					}
					all = append(all, e)
				}
			}
			return output.Print(cmd.OutOrStdout(), all, func(w io.Writer) {
				fmt.Fprintln(w, "DATABASE\tTABLE\tLOCATION")
				for _, e := range all {
					fmt.Fprintf(w, "%s\t%s\t%s\n", e.Database, e.Name, e.Location)
				}
			})
		},
	}
	target.NeedLake(cmd, &lake)
	cli.AddFormat(cmd, &output)
	return cmd
}

func serveCommand() *cobra.Command {
	var lake, listen string
	door := new(people.Door)
	cmd := &cobra.Command{
		Use: "serve", Short: "Serve the catalog as a Hive Metastore for Spark, Trino and others", Args: cobra.NoArgs,
		Long: `Serves the lake's catalog over the Thrift protocol of the Hive Metastore. For Spark, set
spark.sql.catalogImplementation=hive and spark.hadoop.hive.metastore.uris=thrift://127.0.0.1:9083.`,
		Example: `  weir catalog serve --lake /data/lake`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := catalog.Open(cmd.Context(), lake, clock.Wall())
			if err != nil {
				return err
			}
			sinks := door.Sinks(cmd)
			c.Protect(func(ctx context.Context) []catalog.Sink { return sinks(ctx, "") })
			l, sealed, err := door.Listen(cmd.Context(), "--listen", listen)
			if err != nil {
				return err
			}
			if sealed != nil {
				l = tls.NewListener(l, sealed)
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "ready: thrift://%s\n", l.Addr())
			s := hms.Server{Catalog: c, Who: door.Asks(), Log: slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))}
			s.Audit = people.AuditLog(cmd, lake)
			defer s.Audit.Close()
			return s.Serve(cmd.Context(), l)
		},
	}
	target.NeedLake(cmd, &lake)
	cmd.Flags().StringVar(&listen, "listen", "127.0.0.1:9083", "address to listen on; an address other than loopback needs --login, --tls-cert and --tls-key")
	door.AddFlags(cmd)
	return cmd
}

func followCommand() *cobra.Command {
	var lake string
	var every time.Duration
	var once bool
	cmd := &cobra.Command{
		Use: "follow thrift://HOST:9083", Short: "Synchronize the catalog with an existing Hive Metastore", Args: cobra.ExactArgs(1),
		Long: `Registers each Delta table of the lake in the metastore as an external table, and gives each Delta
table of the metastore a name in the lake.

A table that is dropped on the side that owns it is also removed from the other side. A name that is
dropped only on the other side is registered again.`,
		Example: `  weir catalog follow thrift://metastore:9083 --lake /data/lake`,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := catalog.Open(cmd.Context(), lake, clock.Wall())
			if err != nil {
				return err
			}
			f := &hms.Follower{Catalog: c, Address: args[0], Clock: clock.Wall(), Log: slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))}
			log := people.AuditLog(cmd, lake)
			defer log.Close()
			ctx := log.Watch(cmd.Context(), audit.Actor{Who: "catalog follow", From: strings.TrimPrefix(args[0], "thrift://")})
			if err := f.Once(ctx); err != nil || once {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "ready: the names are those of %s\n", args[0])
			f.Run(ctx, every)
			return nil
		},
	}
	target.NeedLake(cmd, &lake)
	cmd.Flags().DurationVar(&every, "every", 10*time.Second, "time between synchronizations")
	cmd.Flags().BoolVar(&once, "once", false, "synchronize once and exit")
	return cmd
}
