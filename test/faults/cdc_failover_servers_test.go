package faults

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A postgresNode is a PostgreSQL server that one test creates, copies, crashes and promotes.
type postgresNode struct {
	t         *testing.T
	dir, port string
	process   *rig.Process
}

// nobody runs the servers of a test that runs as root, which PostgreSQL refuses.
const nobody = 65534

func newPostgresNode(t *testing.T) *postgresNode {
	dir, err := os.MkdirTemp("/tmp", "weir-postgres-") // that user cannot enter the folder of a test
	rig.Check(t, err)
	t.Cleanup(func() { rig.Check(t, os.RemoveAll(dir)) })
	if os.Getuid() == 0 {
		rig.Check(t, os.Chown(dir, nobody, nobody))
	}
	return &postgresNode{t: t, dir: dir, port: rig.FreePort(t)}
}

func (n *postgresNode) command(program string, args ...string) *exec.Cmd {
	line := append([]string{filepath.Join(testenv.Server(n.t, "postgres", "WEIR_POSTGRES_BIN"), program)}, args...)
	if id := strconv.Itoa(nobody); os.Getuid() == 0 {
		line = append([]string{"setpriv", "--reuid=" + id, "--regid=" + id, "--clear-groups"}, line...)
	}
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = n.dir
	return cmd
}

func (n *postgresNode) address() string { return net.JoinHostPort("127.0.0.1", n.port) }

func postgresURL(address string) string { return "postgres://postgres@" + address + "/postgres" }

// start starts the server. Its output has every statement, so that a test can see what Weir has asked.
func (n *postgresNode) start(settings ...string) *postgresNode {
	args := []string{"-D", n.dir, "-p", n.port}
	for _, s := range append(settings, "listen_addresses=127.0.0.1", "unix_socket_directories=", "wal_level=logical",
		"fsync=off", "shared_buffers=16MB", "hot_standby_feedback=on", "log_statement=all", "dynamic_shared_memory_type=mmap") {
		args = append(args, "-c", s)
	}
	n.process = rig.Start(n.t, rig.InGroup(n.command("postgres", args...)))
	process := n.process
	n.t.Cleanup(func() { _ = process.Stop(syscall.SIGQUIT) }) // which, unlike a kill, frees its shared memory
	n.await("SELECT true")
	return n
}

// stop ends the server: cleanly at SIGINT, and as in a crash at SIGQUIT.
func (n *postgresNode) stop(signal syscall.Signal) { rig.Check(n.t, n.process.Stop(signal)) }

// standby returns a server that follows this one through the physical slot "standby".
func (n *postgresNode) standby(settings ...string) *postgresNode {
	s := newPostgresNode(n.t)
	rig.Run(n.t, s.command("pg_basebackup", "-d", postgresURL(n.address()), "-D", s.dir, "-R", "-C", "-S", "standby", "-c", "fast", "-N"))
	return s.start(settings...)
}

// diskCopy returns a stopped server with the files of this one, which must not be running.
func (n *postgresNode) diskCopy() *postgresNode {
	c := newPostgresNode(n.t)
	rig.Run(n.t, exec.Command("cp", "-a", n.dir+"/.", c.dir))
	return c
}

// postgresRows runs statements in a session of their own, and returns the rows of the last one.
func postgresRows(ctx context.Context, address, sql string) (rows [][]string, err error) {
	c, err := pgconn.Connect(ctx, postgresURL(address))
	if err != nil {
		return nil, err
	}
	defer c.Close(ctx)
	results, err := c.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, err
	}
	for _, values := range results[len(results)-1].Rows {
		var row []string
		for _, v := range values {
			row = append(row, string(v))
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func (n *postgresNode) do(sql string) [][]string {
	n.t.Helper()
	rows, err := postgresRows(n.t.Context(), n.address(), sql)
	rig.Check(n.t, err)
	return rows
}

// await waits until a query returns true.
func (n *postgresNode) await(sql string) {
	n.t.Helper()
	testenv.Within(n.t, testenv.Patience, sql, func() error {
		rows, err := postgresRows(n.t.Context(), n.address(), sql)
		if err == nil && fmt.Sprint(rows) != "[[t]]" {
			err = fmt.Errorf("got %v", rows)
		}
		return err
	})
}

// A virtualAddress leads to whichever server is the primary, as a load balancer does.
type virtualAddress struct {
	address string
	target  atomic.Pointer[string]
}

func newVirtualAddress(t *testing.T, target string) *virtualAddress {
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	rig.Check(t, err)
	t.Cleanup(func() { listener.Close() })
	v := &virtualAddress{address: listener.Addr().String()}
	v.target.Store(&target)
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go v.forward(client)
		}
	}()
	return v
}

func (v *virtualAddress) forward(client net.Conn) {
	defer client.Close()
	server, err := net.Dial("tcp", *v.target.Load())
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}
