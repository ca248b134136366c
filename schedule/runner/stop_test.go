package runner

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/schedule/book"
)

// The next leader stops the process and the job of tasks that were marked, and only then starts those tasks again.
func TestMarkedTasksAreStopped(t *testing.T) {
	inHouse(t, func(h *house) {
		h.answer(func(Process) *Ended { return nil })
		h.submit("{dag: d, tasks: {a: {shell: ls}, j: {job: x.wj, endless: true}}}")
		h.do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}})
		h.pass(time.Minute)
		h.keys()
		h.r.Close()
		h.do(book.Command{Mark: &book.Mark{Run: "d/r", Phase: book.Failed}})
		h.do(book.Command{Clear: &book.Clear{Run: "d/r", Tasks: []string{"a"}}})
		h.nodes = []Node{{Name: "n2", Places: 2}} // n1 has not found the new leader yet
		h.start()
		h.pass(3 * time.Second)
		h.want("beside its previous try", "")

		h.mu.Lock()
		h.nodes = append(h.nodes, Node{Name: "n1", Places: 2})
		h.mu.Unlock()
		h.pass(time.Minute)
		h.want("after its previous try", "d/r/a/2")
		if want := []string{"d/r/j/1", "d/r/a/1"}; !slices.Equal(h.stopped, want) {
			t.Errorf("%q were stopped, want %q", h.stopped, want)
		}
	})
}
