package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
)

func (r *cliRig) submit(pack string, restart fsm.Restart) {
	_, err := r.Cluster.Run(r.Context(), node.RunRequest{Pack: pack, Parallelism: 2, Options: fsm.Options{Restart: restart}})
	r.must(err)
}

var restartAtOnce = fsm.Restart{Strategy: fsm.FixedDelay, Delay: 10 * time.Millisecond}

// awaitShop waits for a state of the job "shop".
func (r *cliRig) awaitShop(what string, holds func(j jobmanager.Info) bool) {
	r.Helper()
	r.eventually(what, func() bool {
		j, err := r.Jobs.Job("shop")
		return err == nil && holds(j)
	})
}

func (r *cliRig) awaitRows(want ...string) {
	r.Helper()
	want = slices.Sorted(slices.Values(want))
	testenv.Within(r.T, testenv.Patience, fmt.Sprint(want), func() error {
		if got := linesIn(r.T, r.path("out")); !slices.Equal(got, want) {
			return errors.Join(fmt.Errorf("the job wrote %q", got), jobList{r})
		}
		return nil
	})
}

func (r *cliRig) pending(n int) (all []flow.Refusal) {
	r.Helper()
	r.awaitShop(fmt.Sprint(n, " letters"), func(j jobmanager.Info) bool {
		all = nil
		out, err := r.try("errors", "list", "shop", "-o", "json")
		return j.Phase == fsm.Running && err == nil && json.Unmarshal([]byte(out), &all) == nil && len(all) == n
	})
	slices.SortFunc(all, func(a, b flow.Refusal) int { return strings.Compare(a.Record, b.Record) })
	return all
}

var skipHint = regexp.MustCompile(`\(to skip this record: weir (errors skip [^)]*)\)`)

// hint waits until the job's newest failure has the command that skips an offset, and returns its arguments.
func (r *cliRig) hint(offset int) (args []string) {
	r.Helper()
	r.awaitShop(fmt.Sprint("a failure at offset ", offset), func(j jobmanager.Info) bool {
		if len(j.Failures) == 0 {
			return false
		}
		m := skipHint.FindStringSubmatch(j.Failures[len(j.Failures)-1].Reason)
		if m != nil {
			args = strings.Fields(m[1])
		}
		return m != nil && args[len(args)-1] == fmt.Sprint(offset)
	})
	return args
}

// A sale is the row of the Go jobs in these tests. They share it, because each type of row is slow to compile.
type sale struct {
	User  string `json:"user"`
	Cents int64  `json:"cents"`
}

func saleOf(cents int64) sale { return sale{Cents: cents} }

type salesTotal struct {
	Cents int64
	Fixed *atomic.Bool `state:"-"`
}

func (s *salesTotal) Receive(ctx stream.Context[sale], in sale) {
	s.Cents += in.Cents
	ctx.Emit(sale{in.User, s.Cents})
	if in.Cents == 666 || in.Cents >= 100 && !s.Fixed.Load() {
		panic("too much")
	}
}

func saleRow(user string, cents int) string {
	return fmt.Sprintf(`{"user":%q,"cents":%d}`, user, cents)
}

// The dead letters of a Go job go back into the running job and meet its state, once, although the job fails and
// the cluster restarts during the replay.
func TestErrorsOfAGoJob(t *testing.T) {
	testenv.Part(t, "faults")
	t.Parallel()
	for name, queue := range map[string]func(*cliRig) stream.Sink{
		"files": func(r *cliRig) stream.Sink { return files.Sink(r.path("letters"), "json") },
		"kafka": func(*cliRig) stream.Sink { return kafka.To("letters") },
		"delta": func(*cliRig) stream.Sink { return delta.Table("quarantine.shop") },
	} {
		t.Run(name, func(t *testing.T) { replayGoJob(newKafkaRig(t), queue) })
	}
}

func replayGoJob(r *cliRig, queue func(*cliRig) stream.Sink) {
	var fixed, broken atomic.Bool
	r.linkShop(func(g *stream.Graph) error {
		named := stream.Map(stream.Read(g, "in", kafka.Topic("in", stream.JSON[sale]())), "named", func(s sale) sale {
			if s.User == "" && !fixed.Load() {
				panic("no user")
			}
			return s
		}).DeadLetters()
		totals := stream.Actors(stream.KeyBy(named, func(s sale) string { return s.User }), "totals", func() *salesTotal { return &salesTotal{Fixed: &fixed} }).DeadLetters()
		stream.Write(stream.Filter(totals, "plain", func(s sale) bool {
			if broken.Load() && s.Cents >= 100 {
				panic("downstream")
			}
			return true
		}), "out", files.Sink(r.path("out"), "json"))
		stream.WriteDeadLetters(g, "letters", queue(r))
		return nil
	})
	r.produce(saleRow("ann", 1), saleRow("ann", 100), saleRow("ann", 2), saleRow("bob", 200), saleRow("", 5), saleRow("cy", 666))
	r.start()
	r.submit("shop", restartAtOnce)
	first := r.pending(4)
	r.awaitRows(saleRow("ann", 1), saleRow("ann", 3))
	for _, want := range []string{saleRow("ann", 100), "panic: too much", "salesTotal).Receive", "key:"} {
		r.says(want, "errors", "show", "shop", first[1].ID)
	}
	r.refuses("are for flows", "errors", "replay", "shop", "--apart")
	r.refuses("no replay to cancel", "errors", "replay", "shop", "--cancel")

	// The replayed rows now pass their operator, and fail the job behind it.
	fixed.Store(true)
	broken.Store(true)
	replayUntilItFails := func() <-chan error {
		done := make(chan error, 1)
		before, err := r.Jobs.Job("shop")
		r.must(err)
		url := r.url
		go func() {
			_, _, err := weir(r.T, "--job-manager", url, "errors", "replay", "shop")
			done <- err
		}()
		r.awaitShop("failures", func(j jobmanager.Info) bool { return j.Replay.Pending && j.Restarts > before.Restarts+1 })
		return done
	}
	done := replayUntilItFails()
	r.says("4 dead letters are still pending", "errors", "replay", "shop", "--cancel")
	if err := <-done; err == nil || !strings.Contains(err.Error(), "canceled") {
		r.Errorf("the command whose replay was canceled: %v", err)
	}
	r.pending(4)

	done = replayUntilItFails()
	r.refuses("not committed yet", "errors", "replay", "shop")
	r.server.Close()
	<-done
	r.start()
	broken.Store(false)
	want := []string{saleRow("", 5), saleRow("ann", 1), saleRow("ann", 103), saleRow("ann", 3), saleRow("bob", 200)}
	r.awaitRows(want...)
	r.awaitShop("the replay is committed", func(j jobmanager.Info) bool { return !j.Replay.Pending })
	again := r.pending(1)
	if again[0].Record != saleRow("cy", 666) || again[0].ID == first[3].ID {
		r.Errorf("the row that failed again is %+v, and was %+v", again[0], first[3])
	}
	r.refuses("may have been replayed", "errors", "replay", "shop", first[1].ID)
	r.refuses("every replayed record was rejected again", "errors", "replay", "shop")
	r.says("marked as done: 1, pending: 0", "errors", "done", "shop", r.pending(1)[0].ID)
	r.says("1 dead letters", "history", "shop")
	r.start()
	r.produce(saleRow("bob", 1))
	r.awaitRows(append(want, saleRow("bob", 201))...)
	r.pending(0)
}

// A job without dead letters gets past a record that cannot be decoded and one on which its code panics, with the
// commands that its failures print.
func TestSkipInKafka(t *testing.T) {
	testenv.Part(t, "faults")
	t.Parallel()
	r := newKafkaRig(t)
	r.linkShop(func(g *stream.Graph) error {
		stream.Discard(stream.Read(g, "numbers", gen.Sequence(1, saleOf)), "nowhere")
		stream.Write(stream.Map(stream.Read(g, "in", kafka.Topic("in", stream.JSON[sale]())), "share", func(s sale) sale {
			return sale{s.User, 100 / s.Cents}
		}), "out", files.Sink(r.path("out"), "json"))
		return nil
	})
	r.produce("not JSON", saleRow("a", 1), saleRow("b", 0), saleRow("c", 2))
	r.start()
	r.submit("shop", fsm.Restart{Strategy: fsm.NoRestart})
	skipFirst := r.hint(0)
	r.awaitShop("the end", func(j jobmanager.Info) bool { return j.Phase == fsm.Failed })
	skip := func(source, split, offset string, more ...string) []string {
		return append([]string{"errors", "skip", "shop", "--source", source, "--split", split, "--offset", offset}, more...)
	}
	r.refuses(`no source "share": its sources are ["numbers" "in"]`, skip("share", "0", "0")...)
	r.refuses("cannot be skipped by an offset", skip("numbers", "0", "0")...)
	r.refuses(`no split "in/7": its splits are ["in/0"]`, skip("in", "in/7", "0")...)
	r.refuses("no offset -1", skip("in", "0", "-1")...)
	r.refuses("no dead-letter queue", "errors", "list", "shop")
	r.says("when you run the job again", skipFirst...)
	r.says(`"in/0"`, skip("in", "0", "3")...)
	r.says("will not be skipped", skip("in", "0", "3", "--cancel")...)
	r.refuses("not waiting to be skipped", skip("in", "0", "3", "--cancel")...)

	r.start()
	r.submit("shop", restartAtOnce)
	r.says("restarts", r.hint(2)...)
	r.awaitRows(saleRow("a", 100), saleRow("c", 50))
	r.awaitShop("the count, and the end of the skip", func(j jobmanager.Info) bool {
		return j.Skips[0].Ended != 0 && slices.ContainsFunc(j.Operators, func(o jobmanager.OperatorInfo) bool { return o.Counts["skipped_records_total"] > 0 })
	})
	r.refuses("already passed", skip("in", "0", "1")...)
	r.says(`offset 2 of split "in/0" of source "in"`, "history", "shop")
	r.says("offset=2", "audit")
}

// A flow skips lines of a file, also the last one, which has no line end.
func TestSkipInAFile(t *testing.T) {
	t.Parallel()
	r := newRig(t, frequentCheckpoints)
	r.must(os.WriteFile(r.path("in.csv"), []byte("sku,price\na,1\n\"b\nb\",two\nc,3\nd,four"), 0o644))
	file := r.path("shop.yaml")
	r.must(os.WriteFile(file, fmt.Appendf(nil, `flow: shop
source: {files: {path: %s, format: csv, fields: {sku: string, price: string}}}
steps: [{select: {price: "cast(price as int)"}}]
sink: {files: {path: %s}}
`, r.path("in.csv"), r.path("out")), 0o644))
	r.start()
	r.must(source.Compiler{}.Pack(t.Context(), file, r.path("shop.wj"), ""))
	r.submit(r.path("shop.wj"), restartAtOnce)
	r.says("restarts", r.hint(4)...)
	r.says("restarts", "errors", "skip", "shop", "--source", r.hint(6)[4], "--split", "in.csv", "--offset", "6")
	r.awaitShop("the end", func(j jobmanager.Info) bool { return j.Phase == fsm.Finished })
	r.awaitRows(`{"price":1}`, `{"price":3}`)
	r.refuses("already passed", "errors", "skip", "shop", "--source", "source", "--split", "in.csv", "--offset", "2")
}
