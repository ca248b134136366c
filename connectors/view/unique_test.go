package view_test

import (
	"testing"

	"github.com/weirstream/weir/connectors/view"
)

func TestARowReplacesOneWhoseStateHasExpired(t *testing.T) {
	a, b, c, d := fact{K: 1, V: "a"}, fact{K: 1, V: "b"}, fact{K: 1, V: "c"}, fact{K: 1, V: "d"}
	for _, tt := range []struct {
		name     string
		volatile bool
		epochs   [][]fact // after the one that adds a
		want     []fact
	}{
		{"no retraction", false, [][]fact{{b}}, []fact{b}},
		{"the same row again", false, [][]fact{{a}}, []fact{a}},
		{"the old row does not come back", false, [][]fact{{b}, {b.gone()}}, nil},
		{"the old row is retracted after all", false, [][]fact{{b}, {a.gone()}}, []fact{b}},
		{"an intermediate row arrives last", false, [][]fact{{c, a.gone(), b, b.gone()}}, []fact{c}},
		{"a retraction is ahead of its row", false, [][]fact{{b.gone(), c, b}}, []fact{c}},
		{"a volatile column", true, [][]fact{{b}, {c.gone(), d}, {c.gone()}}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newLake(t)
			j := l.run(view.Declaration{Key: []string{"k"}, Retracts: true, Expires: true, Volatile: tt.volatile})
			j.step(a)
			for _, changes := range tt.epochs {
				j.step(changes...)
			}
			l.has(tt.want...)
		})
	}
}
