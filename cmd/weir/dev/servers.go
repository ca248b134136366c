package dev

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/web"
	"github.com/weirstream/weir/web/sqlproc"
)

// usualAddresses are those of a project's servers, by their flags.
var usualAddresses = map[string]string{
	"listen": "127.0.0.1:8081", "broker-listen": "127.0.0.1:9092", "sql-listen": "127.0.0.1:5433", "metastore-listen": "127.0.0.1:9083",
	"spark-listen": "127.0.0.1:15002",
}

// chooseAddresses gives each server that has no flag its usual address, or any port if that is taken.
func chooseAddresses(flags *pflag.FlagSet, usual map[string]string) error {
	for name, address := range usual {
		if flags.Changed(name) {
			continue
		}
		if l, err := net.Listen("tcp", address); err != nil || l.Close() != nil {
			address = "127.0.0.1:0"
		}
		if err := flags.Lookup(name).Value.Set(address); err != nil {
			return err
		}
	}
	return nil
}

// startServers starts the SQL server and the metastore where they have addresses, and returns what stops them. One that
// cannot start is reported, and the jobs run without it.
func (d *dev) startServers(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var started []*child.Process
	start := func(what, address string, program func() (string, error), args ...string) string {
		args = append(args, "--listen", address, "--lake", d.data().Location(""), "--secrets", d.opts.secrets, "--job-manager", d.rest)
		if d.opts.keys.Secret != "" { // or it would let anybody on this machine past the cluster's tokens
			args = append(args, "--login")
		}
		if d.opts.keys.CA != "" {
			args = append(args, "--tls-ca", d.opts.keys.CA)
		}
		server, reach, err := startServer(ctx, program, args, filepath.Join(d.opts.dir, strings.ToLower(strings.Fields(what)[0])+".log"))
		if err != nil {
			d.out.Linef("warning: the %s did not start: %v", what, err)
			return ""
		}
		started = append(started, server)
		return reach
	}
	args := []string{"--spark-listen", d.opts.sparkListen}
	for key, value := range d.settings {
		if strings.HasPrefix(key, "connections.kafka.default.") {
			args = append(args, "--set", key+"="+value)
		}
	}
	if d.opts.sqlListen != "" || d.opts.sparkListen != "" {
		d.announce(start("SQL server", d.opts.sqlListen, sqlproc.Executable, args...))
	}
	if d.opts.metastoreListen != "" {
		d.announce(start("metastore", d.opts.metastoreListen, os.Executable, "catalog", "serve"))
	}
	return func() {
		cancel()
		for _, server := range started {
			<-server.Exited()
		}
	}
}

// announce prints and notes how the servers of one process are reached.
func (d *dev) announce(ready string) {
	for reach := range strings.SplitSeq(ready, ", ") {
		switch fields := strings.Fields(reach); {
		case strings.HasPrefix(reach, "psql ") && len(fields) == 5: // psql -h HOST -p PORT
			d.running.SQL = net.JoinHostPort(fields[2], fields[4])
			d.out.Linef("SQL server %s", reach)
		case strings.HasPrefix(reach, "sc://"):
			d.out.Linef("Spark Connect %s", reach)
		case reach != "":
			d.running.Metastore = strings.TrimPrefix(reach, "thrift://")
			d.out.Linef("metastore %s", reach)
		}
	}
}

// startServer starts a process that lasts as long as ctx, and waits until it says how it is reached.
func startServer(ctx context.Context, program func() (string, error), args []string, logFile string) (server *child.Process, reach string, err error) {
	path, err := program()
	if err != nil {
		return nil, "", err
	}
	log, err := daemon.OpenRotated(logFile, daemon.LogMiB)
	if err != nil {
		return nil, "", err
	}
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, daemon.SignalEcho
	out, err := cmd.StderrPipe()
	if err == nil {
		server, err = child.Start(cmd, child.Options{})
	}
	if err != nil {
		return nil, "", errors.Join(err, log.Close())
	}
	var last string
	for said := bufio.NewReader(out); ; {
		line, err := said.ReadString('\n')
		if reach, ready := strings.CutPrefix(strings.TrimSpace(line), "ready: "); ready {
			go func() {
				_, _ = io.Copy(log, said) // until the process ends
				log.Close()
			}()
			return server, reach, nil
		}
		if last = cmp.Or(strings.TrimSpace(line), last); err != nil {
			return nil, "", errors.Join(fmt.Errorf("%s (%w)", last, cmp.Or(server.Wait(), err)), log.Close())
		}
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
		Keys: keys, Uploads: filepath.Join(d.opts.dir, "packs"), Audit: d.log.Audit, Version: process.Version(), MetricsKeys: d.opts.metricsKeys,
		Development: true, Workspace: d.workspace, Isolated: process.Isolated,
	}
	if d.opts.broker == "" && d.brokers != "" {
		o.Provide = d.provide
	}
	h := web.New(d.cluster, o)
	d.cluster.Serve(h)
	stop, at, err := daemon.ServeAPI(d.opts.listen, keys, h)
	if d.rest = at; err == nil {
		d.out.Linef("web console and REST %s   kafka %s   data %s", at, d.brokers, d.opts.dir)
	}
	return stop, err
}
