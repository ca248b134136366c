package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A node may fail to start the code of a job that others can run: its disk is full, or it lacks
// the weir that the code was built for. Two nodes may not reach each other, though both reach
// the job manager. The job keeps away from either for a while, as long as there is room.
// That belongs to one version of the code, and a task manager that was started again is another
// node.
//
// While a cluster is upgraded, nodes run the weir of before, which may not know what a new job
// uses. So what such a node fails of before the job runs counts as that node's failure, and
// one with the weir of the job manager decides whether it is the job's.

// apartFor is how long a failure counts.
const apartFor = 5 * time.Minute

// keepApart notes what a node failed of, if that is for others to avoid.
func (d *Driver) keepApart(m control.Failed) {
	p := fsm.Apart{A: d.node(m.Node).Process(), B: d.node(m.Apart).Process(), Until: d.now.Add(apartFor).UnixMicro()}
	if m.Unfit {
		p.B = p.A
	} else if m.Apart == "" {
		return
	}
	d.apart = append(slices.DeleteFunc(slices.Clone(d.apart), between(p.A, p.B)), p)
}

// absolve forgets lost connections of those nodes of before that are lost themselves: that was the cause, and
// nothing speaks against the other end.
func (d *Driver) absolve(before []Node) {
	for _, b := range before {
		if !slices.ContainsFunc(d.opts.Nodes, func(n Node) bool { return n.Name == b.Name }) {
			d.apart = slices.DeleteFunc(slices.Clone(d.apart), func(p fsm.Apart) bool { return p.A != p.B && (p.A == b.Process() || p.B == b.Process()) })
		}
	}
}

// apartAgain reports whether a failure is of a connection that was lost a short while ago, too.
func (d *Driver) apartAgain(m control.Failed) bool {
	i := slices.IndexFunc(d.apart, between(d.node(m.Node).Process(), d.node(m.Apart).Process()))
	return m.Apart != "" && i >= 0 && d.now.UnixMicro() < d.apart[i].Until
}

func between(a, b string) func(fsm.Apart) bool {
	return func(o fsm.Apart) bool { return o.A == a && o.B == b || o.A == b && o.B == a }
}

// node returns what is known of a node, which may be gone.
func (d *Driver) node(name string) Node {
	i := slices.IndexFunc(d.opts.Nodes, func(n Node) bool { return n.Name == name })
	if i >= 0 {
		return d.opts.Nodes[i]
	}
	return Node{Name: name}
}

// place divides the subtasks of a job over nodes that get on. Where those have no room, what
// is longest ago is tried again.
func (d *Driver) place(j *fsm.Job) (out []Placement, err error) {
	d.apart = slices.DeleteFunc(slices.Clone(d.apart), func(p fsm.Apart) bool { return d.now.UnixMicro() >= p.Until }) // the log has them, too
	for i := range len(d.apart) + 1 {
		if out, err = d.ran.PlaceState(j, d.pipe, withoutExcluded(d.opts.Nodes, d.apart[i:])); err == nil {
			break
		}
	}
	return out, err
}

// withoutExcluded leaves out the nodes with the most that speaks against them, until nothing does.
func withoutExcluded(nodes []Node, all []fsm.Apart) []Node {
	nodes = slices.Clone(nodes)
	there := func(name string) bool {
		return slices.ContainsFunc(nodes, func(n Node) bool { return n.Process() == name })
	}
	for {
		worst, most := 0, 0
		for i, n := range nodes {
			against := 0
			for _, p := range all {
				name := n.Process()
				if p.A == name && p.B == name {
					against += len(all)
				} else if (p.A == name || p.B == name) && there(p.A) && there(p.B) {
					against++
				}
			}
			if against > most {
				worst, most = i, against
			}
		}
		if most == 0 {
			return nodes
		}
		nodes = slices.Delete(nodes, worst, worst+1)
	}
}

// hasRoom reports whether the job fits on nodes that nothing speaks against.
func (d *Driver) hasRoom() bool {
	_, err := Layout{}.PlaceState(d.job, d.pipe, withoutExcluded(d.opts.Nodes, d.apart))
	return err == nil
}

// stuck says which nodes users have to mend because the job has no room without them; "" if
// it has.
func (d *Driver) stuck(reason string) string {
	if d.hasRoom() {
		return ""
	}
	var names []string
	cure := "give it the weir of the job manager"
	for _, p := range d.apart {
		i := slices.IndexFunc(d.opts.Nodes, func(n Node) bool { return n.Process() == p.A })
		if p.A == p.B && i >= 0 {
			names = append(names, cmp.Or(p.A, "the job manager"))
			if !d.opts.Nodes[i].Foreign {
				cure = "mend that there"
			}
		}
	}
	if len(names) == 0 { // they are gone: it lacks slots
		return ""
	}
	return fmt.Sprintf("%s cannot start the job, and no other task manager has room for it: %s: %s, or start another task manager",
		strings.Join(names, ", "), strings.ReplaceAll(reason, "\n", "; "), cure)
}
