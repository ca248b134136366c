package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// voter is a replica with what it applied.
type voter struct {
	*Log
	port *Port
	got  *lines
}

const electionAfter = 200 * time.Millisecond

// openVoter opens a replica in dir; cluster is the one that it joins, "" for its own.
func openVoter(t *testing.T, dir, listen, cluster string) voter {
	t.Helper()
	return openVoterOn(t, dir, listen, cluster, func(s logStore) logStore { return s })
}

func openVoterOn(t *testing.T, dir, listen, cluster string, disk func(logStore) logStore) (v voter) {
	t.Helper()
	p, err := OpenPort(PortOptions{Listen: listen})
	if err != nil {
		t.Fatal(err)
	}
	v = voter{port: p, got: &lines{}}
	o := LogOptions{Dir: dir, Port: p, ElectionAfter: electionAfter}
	if cluster != "" {
		o.Join = func() (string, error) { return cluster, nil }
	}
	store, err := openLogStore(filepath.Join(dir, "log.db"))
	if err != nil {
		t.Fatal(err)
	}
	if v.Log, err = startRaft(o, v.got, disk(store)); err != nil {
		t.Fatal(err)
	}
	return v
}

// openThree opens three voters, like openVoters.
func openThree(t *testing.T, disk func(logStore) logStore) []voter {
	t.Helper()
	return openVoters(t, 3, disk)
}

// openVoters opens n voters. The first one leads, unless a stall has caused an election.
func openVoters(t *testing.T, n int, disk func(logStore) logStore) (all []voter) {
	t.Helper()
	all = []voter{openVoterOn(t, t.TempDir(), "127.0.0.1:0", "", disk)}
	if err := all[0].Lead(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range n - 1 {
		all = addVoter(t, all, openVoterOn(t, t.TempDir(), "127.0.0.1:0", all[0].Self().Cluster, disk))
	}
	return all
}

// asLeader calls do with the leader until it succeeds, and returns that leader's index. Any stall of electionAfter
// deposes a leader, so no test may rely on who leads.
func asLeader(t *testing.T, all []voter, what string, do func(leader voter) error) (at int) {
	t.Helper()
	testenv.Within(t, testenv.Patience, what, func() error {
		at = slices.IndexFunc(all, func(v voter) bool { _, leads := v.Leads(); return leads })
		if at < 0 {
			return ErrNotLeader
		}
		return do(all[at])
	})
	return at
}

// admit makes v follow the log of the others.
func admit(t *testing.T, others []voter, v voter) {
	t.Helper()
	asLeader(t, append(slices.Clip(others), v), "a replica to keep up", func(leader voter) error {
		if err := leader.Admit(v.Self().Node, v.port.Address()); err != nil {
			return err
		}
		if !v.KeepsUp() {
			return errors.New("it is behind")
		}
		return leader.raft.Barrier(0).Error() // an earlier try may have left the admission uncommitted
	})
}

// addVoter gives v a vote, and appends it to all.
func addVoter(t *testing.T, all []voter, v voter) []voter {
	t.Helper()
	admit(t, all, v)
	all = append(all, v)
	at := asLeader(t, all, "a promotion", func(l voter) error { return l.Promote(v.Self().Node, v.port.Address()) })
	want := all[at].raft.GetConfiguration().Configuration().Servers
	// A promotion is committed before every follower has it. One that lacks it refuses the new voter its vote.
	for _, v := range all {
		testenv.Eventually(t, "all to know all voters", func() bool {
			return slices.Equal(v.raft.GetConfiguration().Configuration().Servers, want)
		})
	}
	return all
}

func (v voter) close(t *testing.T) {
	t.Helper()
	if err := v.Close(); err != nil {
		t.Error(err)
	}
	if err := v.port.Close(); err != nil {
		t.Error(err)
	}
}

// A log that one voter kept goes on over three, loses its leader and has every entry; a
// folder of before there were several opens as the first of them.
func TestVoters(t *testing.T) {
	t.Parallel()
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	alone, err := OpenLog(t.Context(), LogOptions{Dir: dirs[0]}, &lines{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := alone.Append([]byte("of before")); err != nil {
		t.Fatal(err)
	}
	if err := alone.Close(); err != nil {
		t.Fatal(err)
	}
	first := openVoter(t, dirs[0], "127.0.0.1:0", "")
	if err := first.Lead(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := first.Admit(first.Self().Node, first.port.Address()); err != nil { // it has an address now
		t.Fatal(err)
	}
	all := []voter{first}
	for _, dir := range dirs[1:] {
		all = addVoter(t, all, openVoter(t, dir, "127.0.0.1:0", first.Self().Cluster))
	}
	write := func(to []voter, entry string) int {
		return asLeader(t, to, entry, func(l voter) error { _, err := l.Append([]byte(entry)); return err })
	}
	at := write(all, "of the first")
	lost, others := all[at], slices.Delete(slices.Clone(all), at, at+1)
	if !slices.ContainsFunc(others, func(v voter) bool { // one of them may have been elected since
		_, err := v.Append([]byte("of the first"))
		return err == ErrNotLeader
	}) {
		t.Error("followers append")
	}
	lost.close(t)
	write(others, "of the next")
	misses := func(want string) func(voter) error {
		return func(leader voter) error {
			voters, err := leader.Voters()
			if slices.ContainsFunc(voters, func(v Voter) bool { return v.Missing != (v.Node == want) }) {
				return fmt.Errorf("the voters are %+v", voters)
			}
			return err
		}
	}
	asLeader(t, others, "the former leader to be missing", misses(lost.Self().Node))
	all[at] = openVoter(t, dirs[at], "127.0.0.1:0", "") // at another address
	admit(t, others, all[at])
	want := []string{"of before", "of the first", "of the next"}
	for _, v := range all { // an entry that was tried again after an election may be there twice
		testenv.Eventually(t, v.Self().Node+" to have all entries", func() bool {
			return slices.Equal(slices.Compact(v.got.read()), want)
		})
	}
	asLeader(t, all, "none to be missing", misses(""))
	for _, v := range all {
		v.close(t)
	}

	// Two of three are lost for good: the last one goes on by itself, with all that it knew.
	if err := Recover(dirs[1], &lines{}); err != nil {
		t.Fatal(err)
	}
	last := openVoter(t, dirs[1], "127.0.0.1:0", "")
	defer last.close(t)
	if err := last.Lead(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := slices.Compact(last.got.read()); !slices.Equal(got, want) {
		t.Errorf("the last voter has %q, want %q", got, want)
	}
	if voters, err := last.Voters(); err != nil || len(voters) != 1 {
		t.Errorf("the voters are %+v, %v", voters, err)
	}
}

// Five voters lose two, the leader among them, and keep every entry. Without a third they append nothing.
func TestFiveVoters(t *testing.T) {
	left := openVoters(t, 5, func(s logStore) logStore { return s })
	lose := func(i int) {
		left[i].close(t)
		left = slices.Delete(left, i, i+1)
	}
	defer func() {
		for len(left) > 0 {
			lose(0)
		}
	}()
	var want []string
	write := func() (leader int) {
		for range 10 {
			entry := fmt.Sprint("entry ", len(want))
			testenv.Eventually(t, entry+" is appended", func() bool {
				leader = slices.IndexFunc(left, func(v voter) bool { _, err := v.Append([]byte(entry)); return err == nil })
				return leader >= 0
			})
			want = append(want, entry)
		}
		return leader
	}
	// An entry that was tried again after an election may be there twice.
	hasAll := func(v voter) bool { return slices.Equal(slices.Compact(slices.Clone(v.got.read())), want) }

	leader := write()
	if all, err := left[leader].Voters(); err != nil || len(all) != 5 || slices.ContainsFunc(all, func(v Voter) bool { return v.Standby }) {
		t.Fatalf("the voters are %+v, %v, want five", all, err)
	}
	lose(leader)
	lose(0)
	leader = write()
	for _, v := range left {
		testenv.Eventually(t, v.Self().Node+" has all entries", func() bool { return hasAll(v) })
	}

	lose((leader + 1) % len(left)) // the leader stays, and tries
	for _, v := range left {
		if _, err := v.Append([]byte("of two")); err != ErrNotLeader {
			t.Errorf("two of five append: %v", err)
		}
	}
	for _, v := range left {
		if !hasAll(v) {
			t.Errorf("%s has %q, want %q", v.Self().Node, v.got.read(), want)
		}
	}
}

// A voter of another cluster is not listened to, though it has the address of one of ours.
func TestForeignVoter(t *testing.T) {
	ours, theirs := openVoter(t, t.TempDir(), "127.0.0.1:0", ""), openVoter(t, t.TempDir(), "127.0.0.1:0", "")
	defer ours.close(t)
	defer theirs.close(t)
	_, err := ours.port.Dial(t.Context(), theirs.port.Address(), "raft-"+ours.Self().Cluster)
	if err == nil || !strings.Contains(err.Error(), "nobody takes") {
		t.Errorf("the voters of another cluster answer: %v", err)
	}
}

// The number of voters stays odd, and at most five.
func TestVotes(t *testing.T) {
	for _, tt := range []struct{ all, want string }{ // v: a voter, s: a standby that keeps up, -: one that does not
		{"v", ""}, {"vs", ""}, {"vss", "12"}, {"vs-", ""}, {"vvs", "2"}, {"vv", ""}, {"vvvs", ""}, {"vvvss", "34"}, {"vvvsss", "34"}, {"vvvvs", "4"}, {"vvvvvss", ""},
	} {
		var all []Voter
		for i, c := range tt.all {
			all = append(all, Voter{Node: fmt.Sprint(i), Standby: c != 'v'})
		}
		got := ""
		for _, v := range Votes(all, func(node string) bool { return tt.all[node[0]-'0'] == 's' }) {
			got += v.Node
		}
		if got != tt.want {
			t.Errorf("%s: %q are to vote, want %q", tt.all, got, tt.want)
		}
	}
}
