package cloud

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	mrand "math/rand/v2"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// A writer of the race is this test binary, started again with these variables.
const (
	raceURI    = "WEIR_RACE_URI"    // of the table
	raceWriter = "WEIR_RACE_WRITER" // its number
	raceEpochs = "WEIR_RACE_EPOCHS" // commits that it is to make
	raceUnsafe = "WEIR_RACE_UNSAFE" // put-if-absent is switched off
)

// TestMain is also the writer process of the race.
func TestMain(m *testing.M) {
	if os.Getenv(raceURI) == "" {
		os.Exit(m.Run())
	}
	if err := raceWrite(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "writer", os.Getenv(raceWriter)+":", err)
		os.Exit(1)
	}
}

// unsafeStore looks whether a name is free and then writes, as a store without
// conditional writes would have to. It is the negative control.
type unsafeStore struct{ deltalake.Store }

func (s unsafeStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	if _, err := s.Stat(ctx, path); err == nil {
		return deltalake.ErrExists
	} else if !errors.Is(err, deltalake.ErrNotFound) {
		return err
	}
	return s.Put(ctx, path, data)
}

func raceSchema() *deltalake.Schema {
	return deltalake.NewSchema(deltalake.Col("writer", deltalake.Of(deltalake.KindLong)), deltalake.Col("epoch", deltalake.Of(deltalake.KindLong)))
}

// raceWrite appends a row for each epoch that the table does not have of this
// writer yet, and prints "epoch version" for each commit that it was told is made.
func raceWrite(ctx context.Context) error {
	store, err := Open(ctx, os.Getenv(raceURI))
	if err != nil {
		return err
	}
	if os.Getenv(raceUnsafe) != "" {
		store = unsafeStore{store}
	}
	writer, err := strconv.ParseInt(os.Getenv(raceWriter), 10, 64)
	if err != nil {
		return err
	}
	epochs, err := strconv.ParseInt(os.Getenv(raceEpochs), 10, 64)
	if err != nil {
		return err
	}
	tbl, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
	if err != nil {
		return err
	}
	app := fmt.Sprint("writer-", writer)
	done, _ := tbl.Latest().TxnVersion(app)
	for epoch := done + 1; epoch <= epochs; epoch++ {
		b := deltalake.NewBatch(raceSchema())
		b.Columns[0].AppendLong(writer)
		b.Columns[1].AppendLong(epoch)
		b.Len = 1
		r, err := tbl.Append(ctx, deltalake.Batches(b), deltalake.WriteOptions{AppID: app, AppVersion: epoch})
		if err != nil {
			return err
		}
		if !r.AlreadyCommitted {
			fmt.Println(epoch, r.Version)
		}
	}
	return nil
}

// win is a commit that a writer was told is made.
type win struct {
	Writer  int   `json:"writer"`
	Epoch   int64 `json:"epoch"`
	Version int64 `json:"version"`
}

// race is 8 writer processes that append to one table. After some commits one of
// them, whatever it is just doing, is killed.
type race struct {
	uri    string
	epochs int64 // of each
	unsafe bool

	mu struct {
		sync.Mutex
		rng    *mrand.Rand
		wins   []win
		living map[int]*os.Process
		left   int // kills still to be made
		every  int // commits between two of them, at most
		next   int // commits after which the next one falls
		killed int
	}
}

func newRace(uri string, epochs int64, unsafe bool, kills int) *race {
	r := &race{uri: uri, epochs: epochs, unsafe: unsafe}
	r.mu.rng = mrand.New(mrand.NewPCG(uint64(epochs), uint64(kills)))
	r.mu.living = map[int]*os.Process{}
	r.mu.left, r.mu.every, r.mu.next = kills, int(8*epochs)/(kills+2), 1
	return r
}

// won notes a commit and kills a writer when it is time.
func (r *race) won(w win) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.wins = append(r.mu.wins, w)
	if r.mu.left == 0 || len(r.mu.wins) < r.mu.next {
		return
	}
	r.mu.left--
	r.mu.next = len(r.mu.wins) + 1 + r.mu.rng.IntN(r.mu.every)
	time.AfterFunc(time.Duration(r.mu.rng.IntN(40_000))*time.Microsecond, r.kill)
}

// kill ends one of the writers that live.
func (r *race) kill() {
	r.mu.Lock()
	defer r.mu.Unlock()
	alive := slices.Sorted(maps.Keys(r.mu.living))
	if len(alive) == 0 || r.mu.living[alive[r.mu.rng.IntN(len(alive))]].Kill() != nil {
		r.mu.left++ // the next commit tries again
	}
}

// run lets a writer process work until it has made its commits; one that is killed
// is started again.
func (r *race) run(t *testing.T, writer int) {
	for {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), raceURI+"="+r.uri, fmt.Sprintf("%s=%d", raceWriter, writer), fmt.Sprintf("%s=%d", raceEpochs, r.epochs))
		if r.unsafe {
			cmd.Env = append(cmd.Env, raceUnsafe+"=1")
		}
		var stderr strings.Builder
		cmd.Stderr = &stderr
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Error(err)
			return
		}
		r.mu.Lock()
		r.mu.living[writer] = cmd.Process
		r.mu.Unlock()
		for sc := bufio.NewScanner(out); sc.Scan(); {
			w := win{Writer: writer}
			if _, err := fmt.Sscan(sc.Text(), &w.Epoch, &w.Version); err != nil {
				t.Errorf("writer %d says %q", writer, sc.Text())
				continue
			}
			r.won(w)
		}
		r.mu.Lock()
		delete(r.mu.living, writer)
		r.mu.Unlock()
		err = cmd.Wait()
		if err == nil {
			return
		}
		if cmd.ProcessState.ExitCode() >= 0 { // not killed
			if !r.unsafe {
				t.Errorf("writer %d: %v: %s", writer, err, stderr.String())
			}
			return
		}
		r.mu.Lock()
		r.mu.killed++
		r.mu.Unlock()
	}
}

// start lets the writers race until all have made their commits.
func (r *race) start(t *testing.T) {
	t.Helper()
	var writers sync.WaitGroup
	for w := range 8 {
		writers.Go(func() { r.run(t, w) })
	}
	writers.Wait()
}

// judge asks testdata/judge.py what is wrong with the table; it shares no code
// with us.
func (r *race) judge(t *testing.T, python, folder string, versions int64, deltars bool) []string {
	t.Helper()
	raw, err := json.Marshal(map[string]any{"folder": folder, "uri": strings.SplitN(r.uri, "?", 2)[0], "endpoint": os.Getenv("WEIR_S3_ENDPOINT"),
		"wins": r.mu.wins, "writers": 8, "epochs": r.epochs, "versions": versions, "deltars": deltars})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(python, "testdata/judge.py")
	cmd.Stdin = strings.NewReader(string(raw))
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("judge.py: %v", err)
	}
	var faults []string
	if err := json.Unmarshal(out, &faults); err != nil {
		t.Fatalf("judge.py says %s: %v", out, err)
	}
	return faults
}

// Eight writer processes race for 1,000 versions on a real S3 server while 24 of
// them are killed with SIGKILL: no gap, no overwrite, no lost or doubled commit.
// With put-if-absent switched off the same judge finds lost commits.
func TestRaceOfKilledProcesses(t *testing.T) {
	testenv.QuickPart(t, "stores")
	endpoint, data := testenv.Server(t, "s3", "WEIR_S3_ENDPOINT"), testenv.Server(t, "s3", "WEIR_S3_DATA")
	judges := testenv.Python(t)
	versions := int64(1000)
	if n, err := strconv.ParseInt(os.Getenv("WEIR_RACE_VERSIONS"), 10, 64); err == nil {
		versions = n
	}
	for _, tt := range []struct {
		name   string
		unsafe bool
		epochs int64
		kills  int
	}{{"conditional", false, versions / 8, 24}, {"unconditional", true, 20, 0}} {
		t.Run(tt.name, func(t *testing.T) {
			bucket := "race-" + strings.ToLower(rand.Text()[:12])
			folder := filepath.Join(data, bucket)
			if err := os.Mkdir(folder, 0o755); err != nil { // a bucket of that server
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if err := os.RemoveAll(folder); err != nil {
					t.Error(err)
				}
			})
			r := newRace("s3://"+bucket+"/table?endpoint="+url.QueryEscape(endpoint), tt.epochs, tt.unsafe, tt.kills)
			s, err := Open(context.Background(), r.uri)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := deltalake.Create(context.Background(), s, deltalake.CreateOptions{Schema: raceSchema()}); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			r.start(t)
			faults := r.judge(t, judges, filepath.Join(folder, "table"), 8*tt.epochs, !tt.unsafe)
			t.Logf("%d commits reported, %d writers killed, %d faults in %v", len(r.mu.wins), r.mu.killed, len(faults), time.Since(began).Round(time.Second))
			if tt.unsafe {
				if !strings.Contains(strings.Join(faults, "\n"), "is not in the log at version") {
					t.Errorf("without put-if-absent the judge finds no lost commit: %q", faults)
				}
				return
			}
			for _, f := range faults {
				t.Error(f)
			}
			if r.mu.killed < tt.kills*5/6 {
				t.Errorf("only %d writers were killed, want %d", r.mu.killed, tt.kills)
			}
		})
	}
}
