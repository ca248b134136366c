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

// The placer chooses the nodes for a job's attempts. It adds two memories to the pure placement of place.go: where the
// job last ran, so that state stays local, and which nodes to avoid, like Flink's blocklist. An exclusion (fsm.Apart)
// is one of two things:
//
//   - A == B: that node could not start the job's code, for example because its disk is full or it lacks the build of
//     Weir that the code needs, or the job has failed there again and again (evacuation.go);
//   - A != B: these two nodes cannot reach each other, though both reach the job manager. The job may use one of them.
//
// An exclusion expires after exclusionTime. It applies to one version of the job's code, and to one process: a task
// manager that was restarted is another node.
//
// Invariant: exclusions are preferences. They never keep a job from being placed that would fit without them.

// exclusionTime is how long a failure counts against a node.
const exclusionTime = 5 * time.Minute

type placer struct {
	*env
	exclusions []fsm.Apart // oldest first; replaced, never modified, because the Raft log shares the slice
	lastRun    Layout      // of the last attempt that ran; its nodes have the files of the state

	wanted map[string]int // the slots of a Move by node, until the next attempt runs
}

// onStart remembers the layout of an attempt that has begun to run.
func (p *placer) onStart(placed []Placement) { p.lastRun, p.wanted = Layout{&p.job.Plan, placed}, nil }

func (p *placer) onRelocation(placed []Placement) { p.lastRun.Placed = placed }

// place assigns the subtasks of j to nodes that are not excluded. While those lack room, it ignores the oldest
// exclusion.
func (p *placer) place(j *fsm.Job) ([]Placement, error) { return p.placeOn(j, p.opts.Nodes) }

func (p *placer) placeOn(j *fsm.Job, nodes []Node) (placed []Placement, err error) {
	p.forgetExpired()
	if p.wanted != nil {
		placed, err = p.placeAs(j, p.wanted)
		if err == nil { // otherwise a node of the Move has left since
			return placed, nil
		}
	}
	for i := range len(p.exclusions) + 1 {
		placed, err = p.lastRun.Place(j, &j.Plan, withoutExcluded(nodes, p.exclusions[i:]))
		if err == nil {
			break
		}
	}
	return placed, err
}

// placeAs assigns the subtasks of j so that no node has more than some slots.
func (p *placer) placeAs(j *fsm.Job, slots map[string]int) ([]Placement, error) {
	p.forgetExpired()
	nodes := p.allowedNodes()
	for i, n := range nodes {
		nodes[i].Slots = min(n.Slots, slots[n.Name])
	}
	return p.lastRun.Place(j, &j.Plan, nodes)
}

// placeAnywhere is place for an attempt that must run somewhere. It uses sick nodes if the others lack room, and
// for a job that has input on one.
func (p *placer) placeAnywhere(j *fsm.Job) ([]Placement, error) {
	placed, err := p.place(j)
	if err != nil || p.localSource() != "" && slices.ContainsFunc(p.lastRun.Placed, p.isSick) {
		return p.placeOn(j, OrSick(p.opts.Nodes))
	}
	return placed, nil
}

func (p *placer) forgetExpired() {
	p.removeIf(func(x fsm.Apart) bool { return p.now.UnixMicro() >= x.Until })
}

// allowedNodes returns a new slice of nodes that satisfies all exclusions.
func (p *placer) allowedNodes() []Node { return withoutExcluded(p.opts.Nodes, p.exclusions) }

// hasRoom reports whether the job fits without ignoring an exclusion.
func (p *placer) hasRoom() bool {
	_, err := Layout{}.Place(p.job, &p.job.Plan, p.allowedNodes())
	return err == nil
}

// excludeFor adds the exclusion that a failure calls for, if any.
func (p *placer) excludeFor(m control.Failed) {
	if m.Unfit {
		p.excludeNode(m.Node)
	} else if m.Apart != "" {
		p.excludePair(m.Node, m.Apart)
	}
}

func (p *placer) excludeNode(node string) fsm.Apart { return p.excludePair(node, node) }

func (p *placer) excludePair(a, b string) fsm.Apart {
	x := fsm.Apart{A: p.node(a).Process(), B: p.node(b).Process(), Until: p.now.Add(exclusionTime).UnixMicro()}
	p.removeIf(isPair(x.A, x.B))
	p.exclusions = append(p.exclusions, x)
	return x
}

func (p *placer) currentExclusions() []fsm.Apart { return p.exclusions }

func (p *placer) replaceExclusions(all []fsm.Apart) { p.exclusions = all }

func (p *placer) removeExclusions(some []fsm.Apart) {
	p.removeIf(func(x fsm.Apart) bool { return slices.Contains(some, x) })
}

func (p *placer) removeIf(remove func(fsm.Apart) bool) {
	p.exclusions = slices.DeleteFunc(slices.Clone(p.exclusions), remove)
}

// forgetLostPeers removes the unreachable pairs with a node that has just left the cluster. Its loss explains the
// broken connection, so nothing counts against the other end.
func (p *placer) forgetLostPeers(before []Node) {
	for _, n := range before {
		if !isMember(p.opts.Nodes, n.Name) {
			p.removeIf(func(x fsm.Apart) bool { return x.A != x.B && (x.A == n.Process() || x.B == n.Process()) })
		}
	}
}

// isRepeatedDisconnect reports whether a failure is of a connection that also broke a short while ago.
func (p *placer) isRepeatedDisconnect(m control.Failed) bool {
	i := slices.IndexFunc(p.exclusions, isPair(p.node(m.Node).Process(), p.node(m.Apart).Process()))
	return m.Apart != "" && i >= 0 && p.now.UnixMicro() < p.exclusions[i].Until
}

func isPair(a, b string) func(fsm.Apart) bool {
	return func(x fsm.Apart) bool { return x.A == a && x.B == b || x.A == b && x.B == a }
}

// withoutExcluded removes the node with the most exclusions, again and again, until no exclusion applies.
func withoutExcluded(nodes []Node, exclusions []fsm.Apart) []Node {
	nodes = slices.Clone(nodes)
	remains := func(process string) bool {
		return slices.ContainsFunc(nodes, func(n Node) bool { return n.Process() == process })
	}
	for {
		worst, most := 0, 0
		for i, n := range nodes {
			score, name := 0, n.Process()
			for _, x := range exclusions {
				if x.A == name && x.B == name {
					score += len(exclusions) // it must go anyway, so it goes first, which may resolve pairs too
				} else if (x.A == name || x.B == name) && remains(x.A) && remains(x.B) {
					score++
				}
			}
			if score > most {
				worst, most = i, score
			}
		}
		if most == 0 {
			return nodes
		}
		nodes = slices.Delete(nodes, worst, worst+1)
	}
}

// explainNoRoom tells users which nodes they must repair because the job has no room without them, or returns "".
func (p *placer) explainNoRoom(reason string) string {
	if p.hasRoom() {
		return ""
	}
	var names []string
	cure := "give it the weir of the job manager"
	for _, x := range p.exclusions {
		i := slices.IndexFunc(p.opts.Nodes, func(n Node) bool { return n.Process() == x.A })
		if x.A == x.B && i >= 0 {
			names = append(names, cmp.Or(x.A, "the job manager"))
			if !p.opts.Nodes[i].Foreign {
				cure = "mend that there"
			}
		}
	}
	if len(names) == 0 { // those nodes have left, so the job simply lacks slots
		return ""
	}
	return fmt.Sprintf("%s cannot start the job, and no other task manager has room for it: %s: %s, or start another "+
		"task manager", strings.Join(names, ", "), strings.ReplaceAll(reason, "\n", "; "), cure)
}
