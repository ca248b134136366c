// Command lakehouse checks the project in examples/lakehouse. It plays the outside world for one day: shops that send
// records, tills that write logs, and a competitor's web server. Then it compares the tables with the known answers.
//
// make lakehouse starts it. It uses weir as people do, by its commands.
package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/config"
)

func main() {
	weir := flag.String("weir", "bin/weir", "the executable")
	dir := flag.String("dir", "lakehouse-data", "folder for everything")
	here := flag.String("here", "examples/lakehouse", "folder of the project")
	orders := flag.Int("orders", 20_000, "how many are sold")
	spark := flag.String("spark", "", "deploy/real/spark.sh, to read a table with Spark too")
	stay := flag.Bool("stay", os.Getenv("CI") == "", "go on until Ctrl-C, to be looked at")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	h := &lakehouse{weir: *weir, dir: *dir, here: *here, spark: *spark, story: tell(1, *orders), got: map[string]string{}}
	if err := h.run(ctx, *stay); err != nil {
		fmt.Fprintln(os.Stderr, "lakehouse:", err)
		os.Exit(1) //nolint:gocritic // what was deferred is over
	}
}

type lakehouse struct {
	weir, dir, here, spark string
	temp                   string // of all processes; the indexes are there
	story                  *story
	got                    map[string]string
}

func (h *lakehouse) run(ctx context.Context, stay bool) (err error) {
	began := clock.Wall().Monotonic()
	for _, path := range []*string{&h.weir, &h.dir, &h.here} {
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	if h.temp, err = os.MkdirTemp("", "lakehouse"); err != nil {
		return err
	}
	defer os.RemoveAll(h.temp)
	if err := os.Setenv("TMPDIR", h.temp); err != nil {
		return err
	}
	prices, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer prices.Close()
	go http.Serve(prices, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(h.story.prices) }))

	spool := filepath.Join(h.dir, "tills")
	params := []string{"--param", "api=http://" + prices.Addr().String(), "--param", "folder=" + spool}
	stop, err := h.start(ctx, append(params, "--fresh"), stay)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	running, err := (&config.Config{Dir: h.here}).Running()
	if err != nil {
		return err
	}
	for _, step := range []func() error{
		func() error { return h.send(ctx, running.Kafka) },
		func() error { return h.spool(spool) },
		func() error { return h.awaitStreams(ctx) },
		func() error { return h.readFeatures(ctx, running.REST) },
		h.runNightly,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	if h.spark != "" {
		const what = "revenue west, as Spark reads it"
		h.story.want[what] = h.story.want["revenue west"]
		if h.got[what], err = h.askSpark(running, "select sum(revenue) from gold.revenue where region = 'west'"); err != nil {
			return err
		}
	}
	wrong := h.report()
	fmt.Printf("%.0f s\n", (clock.Wall().Monotonic() - began).Seconds())
	if wrong > 0 {
		return fmt.Errorf("%d answers are not what they must be", wrong)
	}
	for _, args := range [][]string{{"test"}, {"status"}, append([]string{"apply", "--dry-run"}, params...)} {
		out, err := h.say(args...)
		if fmt.Printf("\n$ weir %s\n%s", args[0], out); err != nil {
			return err
		}
	}
	if stay {
		fmt.Printf("\nIt goes on until Ctrl-C, with its web console at %s. Look at it:\n  cd %s\n  %s lineage gold.revenue\n  %[3]s sql \"select * from gold.revenue limit 5\"\n", running.REST, h.here, h.weir)
		<-ctx.Done()
		return nil
	}
	return h.checkErasure(ctx, func(lose bool) error {
		err := stop()
		stop = func() error { return nil }
		if err == nil && lose {
			err = h.recoverCluster(ctx)
		}
		if err != nil {
			return err
		}
		next, err := h.start(ctx, params, false)
		if err == nil {
			stop = next
		}
		return err
	})
}

// start runs weir dev until it has applied the project. Unless somebody is to look at it, it takes free ports.
func (h *lakehouse) start(ctx context.Context, params []string, usualPorts bool) (stop func() error, err error) {
	args := append([]string{"dev", h.here, "--dir", h.dir}, params...)
	for _, flag := range []string{"--listen", "--broker-listen", "--sql-listen", "--metastore-listen"} {
		if !usualPorts {
			args = append(args, flag, "127.0.0.1:0")
		}
	}
	dev := exec.Command(h.weir, args...)
	dev.Stderr = os.Stderr
	out, err := dev.StdoutPipe()
	if err == nil {
		err = dev.Start()
	}
	if err != nil {
		return nil, err
	}
	stop = func() error { return errors.Join(dev.Process.Signal(os.Interrupt), dev.Wait()) }
	for lines := bufio.NewScanner(out); lines.Scan() && ctx.Err() == nil; {
		fmt.Println(lines.Text())
		if strings.HasPrefix(lines.Text(), "the project is not fully applied") {
			break
		}
		if strings.HasPrefix(lines.Text(), "lakehouse is up to date") {
			go io.Copy(io.Discard, out)
			return stop, nil
		}
	}
	return nil, errors.Join(errors.New("weir dev did not apply the project"), stop())
}

// awaitStreams waits until the tables of the jobs have their answers.
func (h *lakehouse) awaitStreams(ctx context.Context) error {
	for _, q := range []question{
		{"orders in bronze, some twice", "select count(*) from bronze.orders"},
		{"orders in silver, each once", "select count(*) from silver.orders"},
		{"orders in quarantine", "select count(*) from silver.orders_quarantine"},
		{"revenue north", "select sum(revenue) from gold.revenue where region = 'north'"},
		{"revenue south", "select sum(revenue) from gold.revenue where region = 'south'"},
		{"revenue west", "select sum(revenue) from gold.revenue where region = 'west'"},
		{"lines of till logs", "select count(*) from bronze.pos_logs"},
		{"products with a competitor's price", "select count(distinct product) from bronze.competitor_prices"},
		{"abandoned carts", "select count(*) from gold.abandoned_carts"},
		{"frauds", "select count(*) from gold.frauds"},
		{"risky payments, scored in the stream", "select count(*) from silver.payments where risk > 0.5"},
	} {
		if err := h.await(ctx, q.what, func() (string, error) { return h.ask(q.sql) }); err != nil {
			return err
		}
	}
	return h.await(ctx, "records that are no orders", func() (string, error) {
		out, err := h.say("topic", "read", "orders_refused")
		return fmt.Sprint(strings.Count(out, "\n")), err
	})
}

// readFeatures adds up what the index has of each customer.
func (h *lakehouse) readFeatures(ctx context.Context, address string) error {
	client, err := api.NewClient(api.Options{Addresses: []string{address}})
	if err != nil {
		return err
	}
	request := api.LookupRequest{Columns: []string{"customer"}}
	for i := range users {
		request.Keys = append(request.Keys, []json.RawMessage{fmt.Appendf(nil, `"u%d"`, i)})
	}
	return h.await(ctx, "customers in the index, with what they spent", func() (string, error) {
		found, err := client.Lookup(ctx, "gold", "customers", request)
		if found.Index == "" {
			return "no index has answered", err
		}
		cents := 0
		for _, row := range found.Rows.Rows {
			spent, readErr := json.Number(row[2]).Float64()
			cents, err = cents+int(math.Round(spent*100)), cmp.Or(err, readErr)
		}
		return fmt.Sprint(len(found.Rows.Rows), " ", money(cents)), err
	})
}

func (h *lakehouse) runNightly() (err error) {
	if _, err := h.say("dag", "run", "nightly", "--day", day.Format(time.DateOnly), "--wait"); err != nil {
		return err
	}
	for _, q := range []question{
		{"products that cost less elsewhere", "select count(*) from gold.cheaper_elsewhere"},
		{"risky payments, scored at night", "select sum(payments) from gold.risky_cards"},
	} {
		if h.got[q.what], err = h.ask(q.sql); err != nil {
			return err
		}
	}
	return nil
}

// A question has one answer.
type question struct{ what, sql string }

// say runs a command of weir and returns what it prints.
func (h *lakehouse) say(args ...string) (string, error) {
	cmd := exec.Command(h.weir, args...)
	cmd.Dir = h.here // where commands find the project's cluster and lake
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "WEIR_JOB_MANAGER=") || strings.HasPrefix(v, "WEIR_LAKE=") || strings.HasPrefix(v, "WEIR_ENV=")
	})
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("weir %s: %w: %s%s", strings.Join(args, " "), err, out.String(), said.String())
	}
	return out.String(), nil
}

// ask returns the one value that a query answers.
func (h *lakehouse) ask(query string) (string, error) {
	out, err := h.say("sql", query, "-o", "csv")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	return lines[len(lines)-1], err
}

// askSpark is ask by Spark, which finds the tables through the metastore of weir dev.
func (h *lakehouse) askSpark(running config.Running, query string) (string, error) {
	var said bytes.Buffer
	ask := exec.Command(h.spark, "run", filepath.Join(filepath.Dir(h.spark), "hive", "client.py"), "thrift://"+running.Metastore, running.Lake, query)
	ask.Stderr = &said
	out, err := ask.Output()
	if err != nil {
		return "", fmt.Errorf("spark: %w: %s", err, said.String())
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return strings.TrimSpace(lines[len(lines)-1]), nil
}

// await asks again and again until the answer is the known one, or for ten minutes. The first run needs minutes on a
// busy machine, because a job installs scikit-learn before it computes a row.
func (h *lakehouse) await(ctx context.Context, what string, ask func() (string, error)) (err error) {
	late := time.After(10 * time.Minute)
	for pause := 300 * time.Millisecond; ; pause += pause / 4 {
		if h.got[what], err = ask(); err == nil && h.got[what] == h.story.want[what] {
			return nil
		}
		select {
		case <-time.After(pause):
		case <-late:
			return errors.Join(fmt.Errorf("%s: %s after 10 minutes, and not %s: %s has the log", what, h.got[what], h.story.want[what], filepath.Join(h.dir, "weir.log")), err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// send writes all records into their topics.
func (h *lakehouse) send(ctx context.Context, broker string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		return err
	}
	defer client.Close()
	return client.ProduceSync(ctx, h.story.records...).FirstErr()
}

// spool puts the tills' files where they are looked for, each whole at once.
func (h *lakehouse) spool(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, text := range h.story.tills {
		part := filepath.Join(dir, name+".part")
		if err := os.WriteFile(part, []byte(text), 0o644); err != nil {
			return err
		}
		if err := os.Rename(part, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// report prints what was expected and what is there, and returns how many differ.
func (h *lakehouse) report() (wrong int) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nWHAT\tEXPECTED\tTHERE\t")
	for _, what := range slices.Sorted(maps.Keys(h.story.want)) {
		mark := ""
		if h.got[what] != h.story.want[what] {
			mark = "<- differs"
			wrong++
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", what, h.story.want[what], h.got[what], mark)
	}
	w.Flush()
	return wrong
}
