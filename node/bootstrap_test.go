package node

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// lose ends a job manager and removes its folder. The next that starts has its address.
func (c *council) lose(i int, name string) {
	c.t.Helper()
	c.listen = c.all[i].Address()
	if err := c.all[i].Close(); err != nil {
		c.t.Fatal(err)
	}
	c.all = slices.Delete(c.all, i, i+1)
	if err := os.RemoveAll(filepath.Join(c.dir, "jm"+name)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *council) addresses() (all []string) {
	for _, j := range c.all {
		all = append(all, j.Address())
	}
	return all
}

// refuses starts a job manager, for some seconds at most, and wants to hear why it may not. It tries again,
// because on a busy machine the others may not answer in that time.
func (c *council) refuses(name, want string) {
	c.t.Helper()
	testenv.Within(c.t, testenv.Patience, "the refusal "+want, func() error {
		ctx, cancel := context.WithCancel(c.t.Context())
		defer cancel()
		defer time.AfterFunc(3*time.Second, cancel).Stop()
		c.ctx = ctx
		j, err := c.start(name, "")
		if c.ctx = c.t.Context(); err == nil {
			c.all = append(c.all, j)
			c.t.Fatalf("it starts in cluster %s, want %q", j.log.Self().Cluster, want)
		}
		if !strings.Contains(err.Error(), want) {
			return err
		}
		return nil
	})
}

// The job manager that began a cluster loses its folder. With --join or without, it begins no second one.
func TestFirstLosesItsFolder(t *testing.T) {
	t.Parallel()
	c := newCouncil(t, 3, nil)
	defer func() { c.close() }()
	list, cluster := c.addresses(), c.all[0].log.Self().Cluster
	testenv.Eventually(t, "the store names all", func() bool {
		lines, _ := os.ReadFile(filepath.Join(c.dir, "checkpoints", jobManagersKey))
		return len(strings.Fields(string(lines))) == 3
	})
	c.lose(0, "0")

	c.join = []string{}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	c.ctx = interrupted
	if j, err := c.start("0", ""); err == nil {
		c.all = append(c.all, j)
		t.Fatal("an interrupted start begins a second cluster")
	}
	c.refuses("0", "say --join 127.0.0.1:")
	c.join = list
	c.refuses("0", "say weir nodes remove node-1 and start it again")
	testenv.Eventually(t, "its name is taken out", func() bool { at, _ := c.leader(); return c.all[at].RemoveJobManager("node-1") == nil })
	testenv.Eventually(t, "all know it", func() bool { return len(c.all[0].otherAddresses())+len(c.all[1].otherAddresses()) == 2 })
	j, err := c.start("0", "")
	if err != nil {
		t.Fatal(err)
	}
	if c.all = append(c.all, j); j.log.Self().Cluster != cluster {
		t.Fatalf("it is in cluster %s, the others in %s", j.log.Self().Cluster, cluster)
	}
	testenv.Eventually(t, "it follows", j.log.KeepsUp)
}

// The first of a list begins without the others only in a store that no cluster has used. In one that was, it does
// when they have lost their folders, too.
func TestAllLoseTheirFolders(t *testing.T) {
	t.Parallel()
	c := newCouncil(t, 1, nil)
	defer func() { c.close() }()
	c.leader()
	j, err := c.start("1", "")
	if err != nil {
		t.Fatal(err)
	}
	c.all = append(c.all, j)
	c.join = c.addresses()
	c.lose(1, "1")
	c.lose(0, "0")
	c.refuses("0", c.join[1]+" do not answer: start them; to begin a new cluster without them, leave --join out")

	elsewhere, err := c.start("elsewhere", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := elsewhere.Close(); err != nil {
		t.Fatal(err)
	}

	second, started := *c, make(chan *JobManager)
	second.listen = c.join[1]
	go func() {
		j, err := second.start("1", "")
		if err != nil {
			t.Error(err)
		}
		started <- j
	}()
	first, err := c.start("0", "")
	if err != nil {
		t.Error(err)
	}
	c.all = slices.DeleteFunc([]*JobManager{first, <-started}, func(j *JobManager) bool { return j == nil })
	if len(c.all) == 2 && c.all[0].log.Self().Cluster != c.all[1].log.Self().Cluster {
		t.Error("they are in two clusters")
	}
}
