package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/test/rig/search"
)

// canary is a customer and their card. It sorts last, so it gets into the statistics of files.
const canary = "zzcanary7f3a9c51e2d4"

// personal has the identity column of each table that gets rows of the canary.
var personal = [][2]string{
	{"bronze.orders", "user"}, {"silver.orders", "user"}, {"silver.orders_quarantine", "user"},
	{"gold.customers", "customer"}, {"gold.abandoned_carts", "user"},
	{"silver.payments", "card"}, {"gold.frauds", "card"}, {"gold.risky_cards", "card"},
}

// verifiable are all views but those with MATCH_RECOGNIZE, which has no batch form.
const verifiable = "silver.orders silver.orders_quarantine silver.payments gold.customers gold.revenue"

// places are the kinds of files in which the search must find the canary before the erasure.
var places = []string{
	`^broker/partitions/orders\.`, `^broker/partitions/orders_refused\.`, `^lake/bronze/.*\.parquet`,
	`^lake/gold/.*\.parquet`, `/_delta_log/`, `^lake/_statements/`, `^checkpoints/.*\.data`, `index.*\.sst`,
}

// checkErasure erases the canary, and searches all files for it, also after a rebuild and a recovery.
func (h *lakehouse) checkErasure(ctx context.Context, restart func(lose bool) error) error {
	if err := h.plantCanary(ctx, restart); err != nil {
		return err
	}
	before, err := h.othersRows()
	if err != nil {
		return err
	}
	var report api.Erasure
	out, err := h.say("erase", "customer="+canary, "card="+canary, "--yes", "-o", "json")
	// The canary is also in a savepoint, which an erasure only reports. So it must finish, and exit with an error.
	if json.Unmarshal([]byte(out), &report) != nil || report.Finished.IsZero() || report.Proved != (err == nil) {
		return fmt.Errorf("the erasure has ended with %w, and this report: %s", err, out)
	}
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"the erasure", func() error { return h.readFeatures(ctx, h.running().REST) }},
		{"a rebuild", func() error {
			return h.all("rebuild bronze.orders gold.abandoned_carts silver.payments gold.frauds --yes")
		}},
		{"a recovery", func() error { return restart(true) }},
	} {
		err := step.do()
		if err == nil {
			err = h.checkErased(ctx, &report, before)
		}
		if err != nil {
			return fmt.Errorf("after %s: %w", step.name, err)
		}
		fmt.Printf("after %s, the canary is only where the report says\n", step.name)
	}
	h.story.records = nil
	h.addOrder(-3, "5.00")
	if err := h.send(ctx, h.running().Kafka); err != nil {
		return err
	}
	return h.expect(ctx, "orders of the canary after its return", "1", func() (string, error) {
		return h.ask("select sum(orders) from gold.customers where customer like 'zz%'")
	})
}

func (h *lakehouse) running() config.Running {
	r, _ := (&config.Config{Dir: h.here}).Running() // without addresses, their first use fails
	return r
}

func (h *lakehouse) expect(ctx context.Context, what, want string, ask func() (string, error)) error {
	h.story.want[what] = want
	return h.await(ctx, what, ask)
}

// all runs commands of weir, whose arguments have no spaces.
func (h *lakehouse) all(commands ...string) error {
	for _, command := range commands {
		if _, err := h.say(strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}

func (h *lakehouse) addOrder(id int, price string) {
	at := day.Add(21 * time.Hour).Format(time.RFC3339)
	h.story.add("orders", canary,
		order{ID: id, User: canary, Region: "west", Product: "p01", Quantity: 1, Price: price, At: at})
}

// plantCanary returns when the search finds the canary in each kind of place.
func (h *lakehouse) plantCanary(ctx context.Context, restart func(lose bool) error) error {
	s, at := h.story, day.Add(23*time.Hour+10*time.Minute)
	s.records = nil
	h.addOrder(-1, "5.00")
	h.addOrder(-2, "-5.00")
	s.add("orders", canary, `{"user": "`+canary+`", "id": `)
	s.add("carts", "", cartEvent{canary, "add", at})
	s.add("carts", "", cartEvent{canary, "add", at.Add(20 * time.Minute)}) // this one stays open
	s.add("carts", "", cartEvent{"the last", "checkout", at.Add(21 * time.Minute)})
	for i, card := range []string{canary, canary, canary, "x", "y"} {
		paid := at.Add(time.Duration(i) * 15 * time.Second).Format(time.RFC3339)
		s.add("payments", card, map[string]string{"card": card, "amount": "900.00", "at": paid})
	}
	if err := h.send(ctx, h.running().Kafka); err != nil {
		return err
	}
	for _, t := range personal {
		if t[0] == "gold.risky_cards" {
			if err := h.all("savepoint carts", "rebuild gold.risky_cards --yes"); err != nil {
				return err
			}
		}
		query := fmt.Sprintf(`select least(count(*), 1) from %s where %q = '%s'`, t[0], t[1], canary)
		if err := h.expect(ctx, "the canary in "+t[0], "1", func() (string, error) { return h.ask(query) }); err != nil {
			return err
		}
	}
	if err := restart(false); err != nil { // an index has its newest rows only in memory until then
		return err
	}
	return h.expect(ctx, "places without the canary", "[]", func() (string, error) {
		found, err := h.filesWithCanary()
		has := func(place string) bool { return slices.ContainsFunc(found, regexp.MustCompile(place).MatchString) }
		return fmt.Sprint(slices.DeleteFunc(slices.Clone(places), has)), err
	})
}

func (h *lakehouse) filesWithCanary() ([]string, error) {
	stored, err := search.Files(h.dir, canary)
	temporary, tempErr := search.Files(h.temp, canary)
	return append(stored, temporary...), errors.Join(err, tempErr)
}

// othersRows returns the rows of all but the canary.
func (h *lakehouse) othersRows() (string, error) {
	var script string
	for _, t := range personal {
		script += fmt.Sprintf("select * from %s where %q not like 'zz%%' order by all;", t[0], t[1])
	}
	return h.say("sql", script, "-o", "csv")
}

func (h *lakehouse) checkErased(ctx context.Context, report *api.Erasure, before string) error {
	err := h.expect(ctx, "the other customers' rows are unchanged", "true", func() (string, error) {
		now, err := h.othersRows()
		return fmt.Sprint(now == before), err
	})
	for view := range strings.FieldsSeq(verifiable) {
		err = errors.Join(err, h.all("verify "+view))
	}
	if err != nil {
		return err
	}
	reported, err := h.reportedPaths(report)
	if err != nil {
		return err
	}
	return h.expect(ctx, "files with the canary that the report does not name", "[]", func() (string, error) {
		found, err := h.filesWithCanary()
		return fmt.Sprint(slices.DeleteFunc(found, func(file string) bool {
			return slices.ContainsFunc(reported, func(prefix string) bool { return strings.HasPrefix(file, prefix) })
		})), err
	})
}

// reportedPaths returns the prefixes of the files that a report excuses.
func (h *lakehouse) reportedPaths(report *api.Erasure) (all []string, err error) {
	for _, u := range report.Unreached {
		switch u.Kind {
		case "topic":
			all = append(all, "broker/partitions/"+strings.TrimPrefix(u.Name, "topic:")+".")
		case "savepoint":
			text, err := os.ReadFile(filepath.Join(h.dir, "checkpoints", u.Name))
			if err != nil {
				return nil, err
			}
			m, err := checkpoint.Decode(text)
			if err != nil {
				return nil, err
			}
			all = append(all, "checkpoints/"+u.Name)
			for key := range m.Objects() {
				all = append(all, "checkpoints/"+key)
			}
		}
	}
	return all, nil
}

// recoverCluster deletes the Raft log of the stopped cluster, and lets a new one take over its store.
func (h *lakehouse) recoverCluster(ctx context.Context) error {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	address := free.Addr().String()
	if err := errors.Join(free.Close(), os.RemoveAll(filepath.Join(h.dir, "raft"))); err != nil {
		return err
	}
	dev := exec.Command(h.weir, "dev", "--dir", h.dir, "--listen", address, "--slots", "64")
	dev.Dir, dev.Stderr = os.TempDir(), os.Stderr // outside the project, which it would apply
	if err := dev.Start(); err != nil {
		return err
	}
	err = h.expect(ctx, "the recovery", "", func() (string, error) { return "", h.all("recover --store current --job-manager " + address) })
	return errors.Join(err, dev.Process.Signal(os.Interrupt), dev.Wait())
}
