package jobs

import (
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A replay is no other writer of its job's queue, so a rebuild still replaces the letters. Later replays work, although
// the marks of the first one are gone.
func TestARebuildReplacesTheLettersAfterAReplay(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Write("a.yaml", "flow: a\nsource: {kafka: {topic: n, fields: {text: string, v: long, n: string}}}\n"+
		"steps: [{name: shape, select: {text: text, v: v, n: 'cast(n as long)'}}]\n"+
		"sink: {delta: s.a}\nerrors: {delta: s.letters}")
	p.apply("--yes")
	p.send(`{"text": "a", "v": 1, "n": "x"}`, `{"text": "b", "v": 1, "n": "y"}`)
	p.prod("errors", "replay", "a", p.letters("a", 2)[0].ID, "--record", `{"text": "c", "v": 1, "n": "1"}`)
	p.sums("1", "a")

	p.Edit("a.yaml", "cast(", "try_cast(")
	p.apply("--yes")
	p.prod("rebuild", "s.a", "--yes")
	p.sums("2", "a")
	p.letters("a", 0)

	p.send(`{"text": "d", "v": "many", "n": "4"}`)
	p.prod("errors", "replay", "a", p.letters("a", 1)[0].ID, "--record", `{"text": "d", "v": 10, "n": "4"}`)
	p.sums("12", "a")
}
