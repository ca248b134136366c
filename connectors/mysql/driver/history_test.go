package driver

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// An ownServer is a server of deploy/real that one test stops, copies and restores.
type ownServer struct {
	*database
	kind, port, dir string
}

func newOwnServer(t *testing.T, kind, port string) *ownServer {
	s := &ownServer{&database{t: t, settings: map[string]string{}}, kind, port, filepath.Join(t.TempDir(), "s")}
	for name, value := range map[string]string{"host": "127.0.0.1", "port": port, "user": "root", "database": "information_schema"} {
		s.settings["connections.mysql.default."+name] = value
	}
	t.Cleanup(func() { s.run("wipe") })
	s.start()
	return s
}

func (s *ownServer) run(verb string) {
	cmd := exec.Command(filepath.Join(testenv.Root(s.t), "deploy/real", s.kind+".sh"), verb, s.port)
	cmd.Env = append(os.Environ(), "WEIR_SERVER_DIR="+s.dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v: %s", verb, err, out)
	}
}

func (s *ownServer) start() { s.run("start"); s.connect() }

// use creates the database of the test, unless it was replicated.
func (s *ownServer) use(statements ...string) {
	s.do(statements...)
	s.settings["connections.mysql.default.database"] = "shop"
	s.connect()
}

// restart copies a folder of the server while that is down.
func (s *ownServer) restart(from, to string) {
	s.run("kill9")
	to = filepath.Join(s.dir, to)
	if err := errors.Join(os.RemoveAll(to), exec.Command("cp", "-a", filepath.Join(s.dir, from), to).Run()); err != nil {
		s.t.Fatal(err)
	}
	s.start()
}

// read reads some rows from a position, and returns the next position.
func (d *database) read(at []dataflow.SplitState, want ...string) []dataflow.SplitState {
	d.t.Helper()
	x := d.open(at, "tables", "a")
	defer x.Close()
	d.want(x.Rows(len(want)), want...)
	return x.Snapshot()
}

func (d *database) wantStop(at []dataflow.SplitState, want string) {
	d.t.Helper()
	x := d.open(at, "tables", "a")
	defer x.Close()
	var err error
	testenv.Eventually(d.t, "an error or a row", func() bool {
		_, _, err = x.Poll(&x.Got, 1, nil)
		return err != nil || x.Got.Len() > 0
	})
	if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "--fresh") {
		d.t.Errorf("got %v and the rows %v, want a stop with %q", err, x.Got.Values, want)
	}
}

// A server that is restored from a disk copy gives the GTIDs that it has lost to new transactions.
func TestRestoredServer(t *testing.T) {
	testenv.QuickPart(t, "databases")
	for _, kind := range []string{"mysql", "mariadb"} {
		t.Run(kind, func(t *testing.T) {
			s := newOwnServer(t, kind, "13317")
			s.use("CREATE DATABASE shop", "CREATE TABLE shop.a (id int PRIMARY KEY)", "INSERT INTO shop.a VALUES (1)")
			copied := s.read(nil, "insert id=1")
			s.do("INSERT INTO a VALUES (2)")
			copied = s.read(copied, "insert id=2")
			s.restart("data", "backup")
			s.do("INSERT INTO a VALUES (3)")
			lost := s.read(copied, "insert id=3")
			s.do("DO SLEEP(1)") // MariaDB logs times in seconds
			s.restart("backup", "data")
			s.wantStop(lost, "lacks transactions")
			s.do("INSERT INTO a VALUES (4)", "INSERT INTO a VALUES (5)")
			s.wantStop(lost, "restored from a backup")
			env := spi.Env{Settings: s.settings, Log: slog.New(slog.DiscardHandler), Connector: dataflow.Connector{Options: map[string]string{"tables": "a"}}}
			if err := (Source{}).CheckPosition(t.Context(), env, env, lost); !errors.As(err, new(spec.HistoryGap)) {
				t.Errorf("a plan is told %v", err)
			}
			if err := (Source{}).CheckPosition(t.Context(), env, env, copied); err != nil {
				t.Error(err)
			}
			s.read(copied, "insert id=4", "insert id=5")

			defer failpoint.SwitchOff(failpoint.DatabaseHistory)()
			s.read(lost, "insert id=5") // the control misses a row without a word
		})
	}
}

// A source goes on with a promoted replica only if that has all that was read.
func TestPromotedReplica(t *testing.T) {
	testenv.QuickPart(t, "databases")
	for kind, follow := range map[string]string{
		"mysql":   "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = 13317, SOURCE_USER = 'root', SOURCE_AUTO_POSITION = 1",
		"mariadb": "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 13317, MASTER_USER = 'root', MASTER_USE_GTID = slave_pos",
	} {
		t.Run(kind, func(t *testing.T) {
			primary, replica := newOwnServer(t, kind, "13317"), newOwnServer(t, kind, "13319")
			replica.do("SET GLOBAL server_id = 2", follow, "START REPLICA")
			primary.use("CREATE DATABASE shop", "CREATE TABLE shop.a (id int PRIMARY KEY)", "INSERT INTO shop.a VALUES (1)")
			replicated := primary.read(nil, "insert id=1")
			primary.do("INSERT INTO a VALUES (2)")
			replicated = primary.read(replicated, "insert id=2")
			testenv.Eventually(t, "the replica", func() bool {
				rows, _ := replica.c.all(t.Context(), "SELECT id FROM shop.a")
				return len(rows) == 2
			})
			replica.use("STOP REPLICA")
			primary.do("INSERT INTO a VALUES (3)")
			lost := primary.read(replicated, "insert id=3")
			replica.do("INSERT INTO a VALUES (4)", "INSERT INTO a VALUES (5)")
			replica.wantStop(lost, "the server")
			replica.read(replicated, "insert id=4", "insert id=5")
		})
	}
}
