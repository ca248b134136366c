package faults

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// mainOutput names the table, the topic and the folder of a drill's job.
const mainOutput = "out"

// metadata is what a drill's cluster must have besides its job.
type metadata struct {
	runs      []string // of the DAG, which have succeeded
	tokenName string
	token     string
	revoked   []string
}

func (d *drill) submitDAG() {
	d.w.t.Helper()
	file := filepath.Join(d.root, "d.yaml")
	d.must(os.WriteFile(file, []byte("dag: d\ntasks:\n  t: {shell: \"true\", retries: 10, retry_delay: 1s}\n"), 0o644))
	d.retry("dag", "submit", file)
}

// changeMetadata runs the DAG and replaces the token. The token comes last, because its command waits for a backup.
func (d *drill) changeMetadata() {
	d.w.t.Helper()
	d.retry("dag", "run", "d", "--wait")
	d.until("the runs are listed", func() bool {
		runs, ok := d.successfulRuns()
		if ok = ok && len(runs) > len(d.runs); ok {
			d.runs = runs
		}
		return ok
	})
	if d.token != "" {
		d.until("the token is revoked", func() bool {
			_, err := d.weir("token", "revoke", d.tokenName)
			return err == nil || denied.MatchString(err.Error())
		})
		d.revoked = append(d.revoked, d.token)
	}
	d.until("a token is created", func() bool {
		d.tokenName = d.newName("user")
		out, err := d.weir("token", "create", "--role", "viewer", "--name", d.tokenName)
		d.token = strings.TrimSpace(out)
		return err == nil
	})
}

func (d *drill) successfulRuns() (ids []string, ok bool) {
	var all struct{ Runs []struct{ Run, Phase string } }
	ok = d.get("/dags/d/runs", &all)
	for _, r := range all.Runs {
		if r.Phase == "success" {
			ids = append(ids, r.Run)
		}
	}
	return ids, ok
}

// checkMetadata waits until the token and the runs are back, and demands that revoked tokens are not.
func (d *drill) checkMetadata() {
	d.w.t.Helper()
	use := func(token string) error {
		return (&users{secret: token}).call("GET", d.managers[0].rest(), "/overview", nil, new(any))
	}
	d.until("the token is valid", func() bool { return use(d.token) == nil })
	for _, token := range d.revoked {
		if use(token) == nil {
			d.w.t.Error("a revoked token is valid again")
		}
	}
	d.until(fmt.Sprintf("the DAG has the runs %v", d.runs), func() bool {
		runs, _ := d.successfulRuns()
		return !slices.ContainsFunc(d.runs, func(id string) bool { return !slices.Contains(runs, id) })
	})
	var dag struct{ Paused bool }
	if d.until("the DAG is shown", func() bool { return d.get("/dags/d", &dag) }); dag.Paused {
		d.w.t.Error("the DAG is paused")
	}
}

// A rowRange limits the number of input rows that a savepoint has processed.
type rowRange struct{ least, most int64 }

func (d *drill) takeSavepoint() {
	d.w.t.Helper()
	least := d.w.seen()
	location := d.retry("savepoint", pipeline)
	d.savepoints[location] = rowRange{least, d.sentSoon()}
}

// drainJob ends the input and the job, and returns the number of input rows.
func (d *drill) drainJob() int64 {
	d.w.t.Helper()
	n := d.w.finishFeed(true)
	d.until(fmt.Sprintf("all %d numbers are in the topic", n), func() bool { return d.w.seen() >= n })
	d.retry("stop", "--drain", pipeline)
	return n
}

// judgeAll ends the job, and judges its output and that of each savepoint.
func (d *drill) judgeAll() {
	d.w.t.Helper()
	var epochs struct{ Completed []checkpoint.Ref }
	d.until("the savepoints are listed", func() bool { return d.get("/jobs/"+pipeline+"/checkpoints", &epochs) })
	unlisted, sent := len(d.savepoints), d.sentSoon()
	for _, e := range epochs.Completed {
		if _, known := d.savepoints[e.Key]; known {
			unlisted--
		} else if e.Kind == checkpoint.Savepoint { // a disaster struck in the middle of it
			d.savepoints[e.Key] = rowRange{1, sent}
		}
	}
	if unlisted > 0 {
		d.w.t.Errorf("the cluster lists %v, which lacks %d of the savepoints %v", epochs.Completed, unlisted, d.savepoints)
	}
	d.until("each partition has rows that no savepoint has", func() bool { return d.w.sent() > sent+d.w.keys })
	n := d.drainJob()
	for location, processed := range d.savepoints {
		d.judgeSavepoint(location, processed, n)
	}
	for _, v := range append(d.w.verdicts(n), d.judgeFolder(mainOutput, n)) {
		if d.w.t.Log(v); !v.clean() || v.Rows != n {
			d.w.t.Errorf("%s; want %d rows, each once and right", v, n)
		}
		d.hit["rows lost"] += int(v.Lost)
		d.hit["rows doubled"] += int(v.Twice)
	}
	d.hit["rows"] += int(n)
	d.judgeTakeovers()
}

// judgeSavepoint restores a savepoint under another name. Each sink must get the rest of each input partition,
// with the counts and sums that follow from all earlier rows.
func (d *drill) judgeSavepoint(location string, processed rowRange, n int64) {
	d.w.t.Helper()
	name := d.newName("restored")
	client, err := kgo.NewClient(kgo.SeedBrokers(d.w.brokers))
	d.must(err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(d.w.t.Context(), 1, 1, nil, name)
	d.must(err)
	topic := consume(d.w.t, d.w.brokers, name, d.w.keys)
	d.submit(append(d.runFlags(name), "--name", name, "--restore", location, "-p", fmt.Sprint(1+d.r.IntN(2)))...)
	var last []int64
	for id := n - d.w.keys; id < n; id++ {
		last = append(last, id)
	}
	d.until("savepoint "+location+" has caught up", func() bool { return topic.has(last...) })
	d.retry("stop", "--drain", name)

	folder := d.readFolder(name)
	first, skipped := slices.Repeat([]int64{n}, partitions), int64(0)
	for id := range n {
		if p := id % d.w.keys % partitions; first[p] == n && folder.has(id) {
			first[p] = id
		} else if first[p] == n {
			skipped++
		} else {
			last = append(last, id)
		}
	}
	if skipped < processed.least || skipped > processed.most {
		d.w.t.Errorf("savepoint %s continues after %d rows, want %d to %d", location, skipped, processed.least, processed.most)
	}
	d.until("the topic has the rows of the folder", func() bool { return topic.has(first...) && topic.has(last...) })
	option := "--first=" + strings.ReplaceAll(strings.Trim(fmt.Sprint(first), "[]"), " ", ",")
	table := d.w.judgeTableAt(filepath.Join(filepath.Dir(d.w.at), name), n, option)
	for _, v := range append(table, topic.judge(n), d.judgeFolder(name, n)) {
		if v.Lost -= skipped; !v.clean() || v.Rows != n-skipped {
			d.w.t.Errorf("savepoint %s, %s; want %d rows, each once and right", location, v, n-skipped)
		}
	}
	d.w.t.Logf("savepoint %s continues after %d rows", location, skipped)
	d.hit["savepoints restored"]++
}

// judgeTakeovers reads the table's log. A former owner would commit the epochs that follow the checkpoint at which
// it was taken over, and the new owner leaves those out.
func (d *drill) judgeTakeovers() {
	d.w.t.Helper()
	var epochs []int64
	d.eachLine(filepath.Join(d.w.at, "_delta_log", "*[0-9].json"), func(line []byte) {
		var action struct{ Txn *struct{ Version int64 } }
		if d.must(json.Unmarshal(line, &action)); action.Txn != nil {
			epochs = append(epochs, action.Txn.Version)
		}
	})
	slices.Sort(epochs)
	for _, taken := range d.takeovers {
		next, _ := slices.BinarySearch(epochs, taken+1)
		if next == len(epochs) || epochs[next] <= taken+fsm.EpochGap {
			d.w.t.Errorf("the table has the epochs %v; after the takeover at %d, want only those of the new owner", epochs, taken)
		}
		d.hit["takeovers checked in the table's log"]++
	}
}

func (d *drill) folderOf(output string) string { return filepath.Join(d.root, "files", output) }

// readFolder reads the files that a file sink has published.
func (d *drill) readFolder(output string) *tally {
	d.w.t.Helper()
	y := &tally{keys: d.w.keys}
	d.eachLine(filepath.Join(d.folderOf(output), "[^._]*"), func(line []byte) {
		var row struct{ Key int64 }
		d.must(json.Unmarshal(line, &row))
		y.add(&kgo.Record{Key: fmt.Append(nil, row.Key), Value: bytes.TrimSpace(line)})
	})
	return y
}

// judgeFolder says what is wrong with the files that must hold ids 0..n-1.
func (d *drill) judgeFolder(output string, n int64) verdict {
	d.w.t.Helper()
	v := d.readFolder(output).judge(n)
	v.Reader = strings.Replace(v.Reader, "read_committed", "files", 1)
	return v
}

// eachLine calls f for the lines of the files that match a pattern.
func (d *drill) eachLine(pattern string, f func(line []byte)) {
	d.w.t.Helper()
	names, err := filepath.Glob(pattern)
	d.must(err)
	for _, name := range names {
		text, err := os.ReadFile(name)
		d.must(err)
		for line := range bytes.Lines(text) {
			f(line)
		}
	}
}
