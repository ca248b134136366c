package faults

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A claim is what a process records when a subtask of it has cut its state at a barrier, whether anybody hears of that or not.
type claim struct {
	Job    string
	Epoch  int
	Groups struct{ From, To int }
	owner
}

type owner struct {
	Attempt, Pid int
	Node         string
	Subtask      string
}

const keyGroups = 128

// judgeOwners returns the first thing that is wrong with the claims of a job with one keyed operator: a key group
// with two owners at a barrier, with none at a complete one, or with one who had lost it before. moves is how often a
// group changed hands.
func judgeOwners(claims []claim, complete []int) (moves int, err error) {
	claims = slices.SortedStableFunc(slices.Values(claims), func(a, b claim) int { return cmp.Compare(a.Epoch, b.Epoch) })
	for group := range keyGroups {
		var last claim
		former, owned := map[owner]bool{}, map[int]bool{}
		for _, c := range claims {
			switch {
			case group < c.Groups.From || group >= c.Groups.To:
				continue
			case last.Epoch == 0 || c.owner == last.owner:
			case c.Epoch == last.Epoch:
				return moves, fmt.Errorf("key group %d has two owners: %+v and %+v", group, last, c)
			case former[c.owner] || c.Attempt < last.Attempt:
				return moves, fmt.Errorf("key group %d is back with a former owner: %+v behind %+v", group, c, last)
			default:
				former[last.owner] = true
				moves++
			}
			last, owned[c.Epoch] = c, true
		}
		if i := slices.IndexFunc(complete, func(e int) bool { return !owned[e] }); i >= 0 {
			return moves, fmt.Errorf("key group %d has no owner in checkpoint %d", group, complete[i])
		}
	}
	return moves, nil
}

// ownLine is a completeLine of the job with the state.
var ownLine = regexp.MustCompile(`msg="checkpoint complete".* pipeline=` + pipeline + ` .*epoch=(\d+)`)

// mustHaveOneOwner judges the history in a file, up to a moment at which the job runs.
func (w *world) mustHaveOneOwner(history string) {
	w.t.Helper()
	log, err := os.ReadFile(filepath.Join(w.dir, "weir.log")) // first, for the job goes on
	if err != nil {
		w.t.Fatal(err)
	}
	var complete []int
	for _, m := range ownLine.FindAllSubmatch(log, -1) {
		epoch, _ := strconv.Atoi(string(m[1])) // digits
		complete = append(complete, epoch)
	}
	b, err := os.ReadFile(history)
	if err != nil {
		w.t.Fatal(err)
	}
	var claims []claim
	for line := range strings.Lines(string(b)) {
		var c claim
		if err := json.Unmarshal([]byte(line), &c); err != nil && strings.HasSuffix(line, "\n") {
			w.t.Fatalf("%s: %v", line, err)
		}
		if c.Groups.To > c.Groups.From {
			claims = append(claims, c)
		}
	}
	moves, err := judgeOwners(claims, complete)
	w.t.Logf("owners: %d claims, %d complete checkpoints, %d moves of a key group", len(claims), len(complete), moves)
	if err != nil || len(complete) == 0 {
		w.t.Errorf("owners: %v", err)
	}
}

// The judge of owners finds each thing that it looks for.
func TestJudgeOwners(t *testing.T) {
	of := func(epoch, pid, from, to int) claim {
		return claim{Epoch: epoch, Groups: struct{ From, To int }{from, to}, owner: owner{Pid: pid}}
	}
	for want, more := range map[string][]claim{
		"<nil>":                   {of(2, 8, 0, 64), of(2, 7, 64, 128), of(3, 9, 0, 64)},
		"group 63 has two owners": {of(2, 8, 0, 64), of(2, 7, 63, 128)},
		"group 64 has no owner":   {of(2, 8, 0, 64), of(2, 7, 65, 128)},
		"group 5 is back":         {of(3, 7, 5, 6), of(2, 8, 0, 128)},
	} {
		if _, err := judgeOwners(append(more, of(1, 7, 0, 128)), []int{1, 2}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
