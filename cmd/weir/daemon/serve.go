package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/conns"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/web"
	"github.com/weirstream/weir/web/isolate"
)

// isolated is the command of isolatedCommand. It names this very program, even after an upgrade has replaced its file.
var isolated = []string{"/proc/self/exe", "serve-isolated"}

func isolatedCommand() *cobra.Command {
	return &cobra.Command{
		Use: isolated[1], Hidden: true, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return isolate.Serve(cmd.Context(), os.Stdin, os.Stdout) },
	}
}

// serve starts the REST API and the page and returns what stops them.
func (d *dev) serve(keys *cluster.Keys) (stop func(), err error) {
	if d.opts.listen == "" {
		return func() {}, nil
	}
	if d.opts.project {
		d.workspace = &project.Workspace{Dir: "."}
	}
	o := web.Options{
		Keys: keys, Uploads: filepath.Join(d.opts.dir, "packs"), Audit: d.log.audit, Version: version(), MetricsKeys: d.opts.metricsKeys,
		Development: true, Workspace: d.workspace, Isolated: isolated,
	}
	if d.opts.broker == "" && d.brokers != "" {
		o.Provide = d.provide
	}
	h := web.New(d.cluster, o)
	d.cluster.Serve(h)
	stop, at, err := serveAPI(d.opts.listen, keys, h)
	if d.rest = at; err == nil {
		d.out.Linef("web console and REST %s   kafka %s   data %s", at, d.brokers, d.opts.dir)
	}
	return stop, err
}

// serveAPI serves users at an address, encrypted if there are keys for it, and returns the
// URL.
func serveAPI(listen string, keys *cluster.Keys, h http.Handler) (stop func(), at string, err error) {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return nil, "", fmt.Errorf("--listen %s: %w: another weir may be running there; choose another address", listen, err)
	}
	at = "http://" + l.Addr().String()
	if t := keys.API(); t != nil {
		l, at = tls.NewListener(l, t), "https://"+l.Addr().String()
	}
	s := conns.HTTP(h)
	go s.Serve(l)
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		s.Shutdown(ctx)
	}, at, nil
}

// addMetricsKeys adds the flag that lets metrics name hot keys.
func addMetricsKeys(f *pflag.FlagSet, keys *bool) {
	f.BoolVar(keys, "metrics-keys", false, "add hot keys as a label to /metrics; keys are user data, and every viewer can read them there")
}
