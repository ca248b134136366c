package faults

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// restartManager starts a job manager of the crew in its folder, at o.joins and without --join.
func (c *crew) restartManager(o *office, flags ...string) {
	c.w.t.Helper()
	o.run = c.start(o.name, append([]string{"jobmanager", "--dir", o.dir, "--log", filepath.Join(c.w.dir, "weir.log"), "--kafka", c.w.brokers, "--listen", "127.0.0.1:0",
		"--task-managers", o.joins, "--lease", c.lease.String(), "--checkpoints", filepath.Join(c.w.dir, "checkpoints"), "--lake", filepath.Join(c.w.dir, "lake")}, flags...))
}

// whole waits until weir nodes shows all task managers, and each job manager as a voter that answers at its address.
func (c *crew) whole(after string, ids map[*office]string) map[*office]string {
	c.w.t.Helper()
	now := map[*office]string{}
	c.until("the cluster is whole after "+after, func() bool {
		var all struct {
			JobManagers  []struct{ ID, Address, Version string }
			TaskManagers []struct{ ID string }
		}
		out, err := c.weir("nodes", "-o", "json")
		if err != nil || json.Unmarshal([]byte(out), &all) != nil || strings.Contains(out, `"standby"`) || strings.Contains(out, `"missing"`) {
			return false
		}
		clear(now)
		for _, j := range all.JobManagers {
			for _, o := range c.managers {
				if j.Address == o.joins && j.Version != "" && (ids == nil || ids[o] == j.ID) {
					now[o] = j.ID
				}
			}
		}
		return len(now) == len(c.managers) && len(all.TaskManagers) == len(c.workers)
	})
	return now
}

func (c *crew) killManagers() {
	for _, o := range c.managers {
		o.Kill()
	}
}

// All job managers come back at each other's addresses, and then at new ones that nobody is told. They and the task
// managers find each other, and the log gets the new addresses.
func TestAllAddressesChange(t *testing.T) {
	testenv.Part(t, "faults")
	c := openCrew(newWorld(t, 97), 3, nil, 4*time.Second)
	ids := c.whole("the start", nil)
	a, b, d := c.managers[0].joins, c.managers[1].joins, c.managers[2].joins
	for _, addresses := range [][]string{{b, d, a}, {rig.FreeAddress(t), rig.FreeAddress(t), rig.FreeAddress(t)}} {
		c.killManagers()
		for i, o := range c.managers {
			o.joins = addresses[i]
			c.restartManager(o)
		}
		c.whole("a move to "+strings.Join(addresses, ", "), ids)
	}
}

// A job manager with other shared settings ends with the reason, alone or when all start at once. An operator changes
// them with --settings-version, or with all job managers stopped.
func TestSharedSettingsChange(t *testing.T) {
	testenv.Part(t, "faults")
	c := openCrew(newWorld(t, 97), 3, nil, 4*time.Second)
	ids, last := c.whole("the start", nil), c.managers[2]
	refused := func(want string) {
		t.Helper()
		c.until("it has ended", last.Exited)
		if last.Wait() == nil || !strings.Contains(last.Output(), want) {
			t.Fatalf("it ended with %v, and said %s; want %q", last.Wait(), last.Output(), want)
		}
		c.until("weir nodes says "+want, func() bool { out, _ := c.weir("nodes"); return strings.Contains(out, want) })
	}
	changed := []string{"--set", "connections.kafka.other.sasl.password=hunter2"}
	last.Kill()
	c.restartManager(last, changed...)
	refused("the setting connections.kafka.other.sasl.password differs")

	for _, o := range slices.Backward(c.managers) {
		o.Kill()
		c.restartManager(o, append(changed, "--settings-version", "1")...)
		c.whole("the change of "+o.name, ids)
	}
	last.Kill()
	c.restartManager(last)
	refused("the newer --settings-version 1")

	c.killManagers()
	c.restartManager(last, "--lake", t.TempDir())
	for _, o := range c.managers[:2] {
		c.restartManager(o)
	}
	refused("give all of them the same --lake")
	if strings.Contains(last.Output(), "this job manager leads") {
		t.Errorf("the one with another lake has led: %s", last.Output())
	}
	c.restartManager(last)
	c.whole("a change with all stopped", ids)
	if log, err := os.ReadFile(filepath.Join(c.w.dir, "weir.log")); err != nil || strings.Contains(string(log), "hunter2") || !strings.Contains(string(log), "password differs") {
		t.Errorf("the log has the password, or lacks the reason: %v", err)
	}
}
