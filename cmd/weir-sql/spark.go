package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/project/observed"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect"
)

// serveScript serves Spark Connect to the one script of weir run, with the rights and the folder of this command. It
// prints its address with a secret, and ends with its standard input, so it cannot outlive the script.
func serveScript(cmd *cobra.Command, door *people.Door, flags *sqlServer, o sql.Options) error {
	sessions, slots, err := flags.Limits()
	if err != nil {
		return err
	}
	defer auditCommand(cmd, door.Cluster, &o).Close()
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s := &connect.Server{
		SQL: o, Secret: rand.Text(), Sessions: sessions, Slots: slots, Cluster: sparkCluster(cmd, o, true),
		Log: slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)),
	}
	s.Observe = func(_, app string) connect.Observer {
		r := recorder(o, cmp.Or(flags.script, app), door.Cluster.Actor(ctx).Who)
		if task := os.Getenv("WEIR_TASK"); task != "" { // each run of a task has another folder
			r.Name, r.Task = filepath.Base(r.Name), os.Getenv("WEIR_DAG")+"."+task
		}
		return r
	}
	// The client sends a token only to the name localhost, at whose IPv6 address another user could listen.
	fmt.Fprintf(cmd.OutOrStdout(), "sc://%s/;authorization=%s\n", l.Addr(), s.Secret)
	go func() {
		_, _ = io.Copy(io.Discard, cmd.InOrStdin())
		stop()
	}()
	return s.Serve(ctx, l)
}

// recorder returns what records the lineage of one session in the lake.
func recorder(o sql.Options, name, owner string) *observed.Recorder {
	lake := cmp.Or(o.Lake, target.DefaultLake)
	return &observed.Recorder{Lake: lake, Name: cmp.Or(name, "unnamed"), Owner: cmp.Or(owner, "anyone")}
}

// sharedSpark returns a Spark Connect server with the logins, limits and logs of the server for PostgreSQL's clients.
func sharedSpark(cmd *cobra.Command, door *people.Door, pg *sqlServer) (_ *connect.Server, err error) {
	s := &connect.Server{
		SQL: pg.SQL, Log: pg.Log, Audit: pg.Audit, Who: pg.Who, Resolve: pg.Resolve, Sinks: pg.Sinks, Zone: pg.Zone,
		Cluster: sparkCluster(cmd, pg.SQL, false),
		Observe: func(user, app string) connect.Observer { return recorder(pg.SQL, app, user) },
	}
	if s.Who != nil || cmd.Flags().Changed("job-manager") { // not whichever cluster has the default address
		s.MaySubmit = door.MaySubmit
	}
	s.Sessions, s.Slots, err = pg.Limits()
	return s, err
}

// serveProtocols runs the servers that have addresses, until one of them ends.
func serveProtocols(cmd *cobra.Command, door *people.Door, s *sqlServer) error {
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	var servers []func() error
	var ready []string
	if s.listen != "" {
		l, sealed, err := door.Listen(ctx, "--listen", s.listen)
		if err != nil {
			return err
		}
		defer l.Close()
		s.TLS = sealed
		servers = append(servers, func() error { return s.Serve(ctx, l) })
		ready = append(ready, fmt.Sprintf("psql -h 127.0.0.1 -p %d", l.Addr().(*net.TCPAddr).Port))
	}
	if s.sparkListen != "" {
		server, err := sharedSpark(cmd, door, s)
		if err != nil {
			return err
		}
		l, sealed, err := door.Listen(ctx, "--spark-listen", s.sparkListen)
		if err != nil {
			return err
		}
		server.TLS = sealed
		servers = append(servers, func() error { return server.Serve(ctx, l) })
		ready = append(ready, fmt.Sprintf("sc://127.0.0.1:%d", l.Addr().(*net.TCPAddr).Port))
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "ready:", strings.Join(ready, ", "))
	var running sync.WaitGroup
	errs := make([]error, len(servers))
	for i, serve := range servers {
		running.Go(func() {
			defer stop()
			errs[i] = serve()
		})
	}
	running.Wait()
	return errors.Join(errs...)
}
