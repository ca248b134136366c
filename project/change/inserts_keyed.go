package change

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

// A changed keyed INSERT takes the ways of a view. Its new query is staged while the old one writes on,
// and each call of Published takes it one phase further:
//
//	Staging -> Clearing, for each old key that the new sink cannot address -> Replacing -> Switched
//
// The keys to delete are in the state of the old Upserts. If that has none, because its query only appends, the query
// runs once more to recall them.

// changeKeyed places a keyed INSERT whose query, target or input has changed.
func (in *insert) changeKeyed() {
	was, obstacle := *in.old, in.obstacle(*in.old)
	why := cmp.Or(obstacle, "its query has changed")
	s := plan.Switch{Phase: plan.Staging, ID: in.nextGeneration()}
	same := in.hasSameQuery(in.visible)
	if same {
		why = "its target has changed"
	}
	if before := plan.SwitchOf(was.Node); same && in.knowsKeys(was) && !before.KeepsRows {
		in.take(model.WayDerive, why+", and the job has all its rows")
		s.Continued, s.Fingerprint = before.Continued, before.Fingerprint
		in.noteFormer(&s)
		in.keepWith(was, s)
		return
	}
	if obstacle == "" && in.visible != nil && ContinuationOf(&was) == nil {
		if input, used := in.fromState(in.now, &was); input != nil {
			in.take(model.WayDerive, "it is computed from the job's state")
			in.change.DerivedFrom = used
			in.derived[in.stage(placement{pos: in.now.Pos, input: input, stored: true}, s, replay{})] = true
			return
		}
	}
	r := in.replayOf(in.now)
	if isKeyed(was) {
		r.rememberGap(&was)
	}
	noPosition := ""
	if Summarizes(in.now.Node) { // other rows only overwrite themselves
		noPosition = in.whyNoPosition(*in.asView(in.now), in.asView(was), r)
		why = cmp.Or(noPosition, why)
	}
	switch {
	case noPosition != "", r.gap == "" || in.mayLoseHistory() && !r.exclusive || obstacle != "" && !in.cannotRestore(was):
		in.started[in.stage(in.readAgain(why, r, true), s, r)] = why
	case same:
		in.take(model.WayContinue, why+", and "+r.gap)
		say := in.note // a server may have moved with its rows
		now, old := in.targetOf(in.now), in.targetOf(was)
		if !now.samePlace(old) || !now.sameOptions(old, now.spec.KeyOption) {
			say = in.refuseUnlessForced
		}
		say("the rows that INSERT INTO %s has written stay where they are, and are not written again", in.now.Table)
		in.keepWith(was, plan.SwitchOf(was.Node))
	default:
		in.take(model.WayContinue, why+", and "+r.gap)
		in.continueAsView(func(now Output, old *Output) { in.continueOutput(now, old, r) })
	}
}

// knowsKeys reports whether the state of an old version has all keys that it has written.
func (in *insert) knowsKeys(was Output) bool {
	return queryOf(was).Mode != plan.Append && in.previous.Plan.TTL == 0
}

// stage places the new query beside the old one, and returns its name.
func (in *insert) stage(at placement, s plan.Switch, r replay) string {
	switch counts := in.noteFormer(&s); {
	case in.visible == nil && plan.SwitchOf(in.staged.Node).Former == nil:
		in.loseKeys()
	case !counts || in.recalling != nil || in.knowsKeys(*in.visible):
	case !in.keepsKeys(r):
		in.recall(&s, r)
	case len(s.Former) == 1 && queryOf(*in.visible).Mode == plan.Append && !isSwitching(*in.visible):
		s.Former = nil // none of its keys has to be deleted
	}
	at = in.finish(at, s)
	in.outputs = append(in.outputs, at)
	in.runOld()
	return at.name
}

// noteFormer gives a switch the keys that the earlier queries have written to its target. It reports whether the
// visible version is one of these.
func (in *insert) noteFormer(s *plan.Switch) bool {
	now, table := in.targetOf(in.now), in.now.Table
	var all []plan.FormerKeys
	for _, was := range []*Output{in.visible, in.staged} {
		if was != nil {
			all = append(all, plan.SwitchOf(was.Node).Former...)
			s.Dropped = slices.Concat(s.Dropped, plan.SwitchOf(was.Node).Dropped, was.Names())
		}
	}
	s.Dropped = slices.DeleteFunc(s.Dropped, func(name string) bool { return slices.Contains(in.now.Names(), name) })
	s.Dropped = slices.Compact(slices.Sorted(slices.Values(s.Dropped)))
	counts := false
	switch {
	case !now.samePlace(in.targetOf(*in.old)):
		in.note("its previous target keeps its rows, and is no longer updated")
	case !isKeyed(*in.old):
		in.refuseUnlessForced("the rows that INSERT INTO %s has written without a key stay, and it writes them again", table)
	case in.visible != nil:
		all, counts = append(all, in.targetOf(*in.visible).FormerKeys), true
	}
	for _, f := range all {
		known := slices.ContainsFunc(s.Former, func(other plan.FormerKeys) bool { return other.Name == f.Name })
		if was := (target{f, now.spec}); !known && now.samePlace(was) {
			f.As = now.address(was, in.change.After.Columns)
			s.Former = append(s.Former, f)
		}
	}
	if s.ToClear() >= 0 && s.Phase == plan.Staging {
		in.refuseUnlessForced("%s has another key, so its old rows are deleted one checkpoint before the new ones are written",
			table)
		in.note("its key was %s, and is now %s", target{s.Former[s.ToClear()], now.spec}.keyText(), now.keyText())
	}
	return counts
}

// keepsKeys reports whether the new query will write each key of the visible one.
func (in *insert) keepsKeys(r replay) bool {
	now, was := in.targetOf(in.now), in.targetOf(*in.visible)
	query, old := queryOf(in.now), queryOf(*in.visible)
	sameValue := func(key, from string) bool { return in.sameColumn(query, query.Schema.Index(key), old) == from }
	rejects := compareInputs(query, old).rows != "" || in.next.Errors.Action != plan.Fail && in.mayRejectMore(query, old)
	return r.gap == "" && !rejects && in.whyStuck(*in.visible) == "" && in.values[query].Rows == in.values[old].Rows &&
		slices.EqualFunc(now.Upserts.Key, now.address(was, in.change.After.Columns), sameValue)
}

// recall places a copy of the visible query that finds the keys which it has written.
func (in *insert) recall(s *plan.Switch, r replay) {
	was := *in.visible
	in.Generation = max(in.Generation, in.nextGeneration()) + 1
	op, keys := was.Op.(plan.Write), in.targetOf(was)
	keys.As = in.targetOf(in.now).address(keys, in.change.After.Columns)
	root, err := onlyKeys(was, slices.Concat(keys.Upserts.Key, keys.As))
	runs, complete := err == nil && !in.isBroken(was), r.gap == "" && ContinuationOf(&was) == nil
	copies := map[*plan.Node]*plan.Node{}
	for _, n := range Only(in.next, cmp.Or(root, was.Inputs[0])).Nodes {
		own := *n
		own.Name = inGeneration(n.Name, in.Generation)
		own.Inputs = each(n.Inputs, func(input *plan.Node) *plan.Node { return copies[input] })
		if scan, ok := n.Op.(plan.Scan); ok {
			twin := scanAmong(Only(in.next, in.now.Node).Nodes, n)
			if twin != nil && optimize.SameInput(twin.Op.(plan.Scan), scan) {
				scan.Source = withOptionsOf(scan, twin.Op.(plan.Scan), true).Source
			}
			if scan.Follow != 0 && !in.canRun(was) && in.facts.VersionRead != nil {
				scan.Version = in.facts.VersionRead(in.previous.readerOf(n.Name))
			}
			runs = runs && in.isRereadable(scan) && (scan.Version != nil || in.stuck[n.Name] == "")
			own.Op, complete = scan, complete && (twin != nil || scan.Follow != 0)
		}
		copies[n] = &own
	}
	if !runs || !complete {
		in.loseKeys()
	}
	if !runs {
		return
	}
	in.note("its old query reads its inputs once more, to find the keys that it has written")
	op.Switch = &plan.Switch{Phase: plan.Recalling, Sink: in.sinkName()}
	keys.Name, keys.Columns = copies[root].Name, root.Schema
	s.Former = append(s.Former, keys.FormerKeys)
	name := optimize.InGeneration(in.now.Table, in.Generation) + " recalled"
	in.outputs = append(in.outputs, placement{name: name, op: op, input: copies[root], stored: true})
	in.started[name] = "the old keys of " + in.now.Table + " are needed"
}

func (in *insert) loseKeys() {
	in.keysStay = true
	in.refuseUnlessForced("the old query of %s cannot be replayed in full, so keys that only it has written may stay",
		in.now.Table)
}

// onlyKeys returns the Upserts of an old query over rows in which all but some columns are null. It needs less state,
// and cannot fail on the other columns.
func onlyKeys(was Output, keys []string) (*plan.Node, error) {
	upserts, query := was.Inputs[0], queryOf(was)
	for isExpect(query) && query.Op.(plan.Expect).OnViolation == plan.RejectRow { // of NOT NULL, which needs all columns
		query = query.Inputs[0]
	}
	pick := plan.Pick(query.Names())
	for i, f := range query.Schema.Fields {
		if !column.ContainsFold(keys, f.Name) {
			pick.Columns[i].Value = plan.Null(f.Type)
		}
	}
	n, err := (&plan.Node{Name: "keys_" + upserts.Name}).With(pick, query)
	if err == nil {
		n, err = upserts.With(upserts.Op, n)
	}
	if err != nil {
		return nil, err
	}
	return optimize.Trim(n, true)
}

func isExpect(n *plan.Node) bool {
	_, ok := n.Op.(plan.Expect)
	return ok
}

func (in *insert) isRereadable(scan plan.Scan) bool {
	source := in.facts.Connectors.Source(scan.Source.Name)
	opened, err := source.Open(scan.Source.Options, scan.Declared)
	driver, ok := source.Driver.(spi.Rereadable)
	return err == nil && ok && driver.Rereadable(dataflow.Connector{Kind: source.Kind, Options: opened.Options})
}

// isBroken reports whether an old query fails, and not merely because its input has changed.
func (in *insert) isBroken(was Output) bool {
	return slices.Contains(in.facts.Broken, was.Table) && in.fitsInputs(was)
}

func (in *insert) fitsInputs(was Output) bool {
	return in.whyStuck(was) == "" && in.unfitInput([]Output{was}) == ""
}

// canRun reports whether an old query can go on writing.
func (in *insert) canRun(was Output) bool {
	return in.fitsInputs(was) && !in.isBroken(was) && in.targetOf(in.now).stillTakes(in.targetOf(was))
}

// runOld lets the old queries run beside the staged one, as far as they can.
func (in *insert) runOld() {
	for _, was := range in.recalling {
		in.retire(was)
	}
	switch {
	case in.visible == nil:
	case !in.canRun(*in.visible):
		in.note("its old rows are not updated until they are replaced")
	default:
		in.retire(*in.visible)
		op := in.visible.Op.(plan.Write)
		op.Sink = in.targetOf(*in.visible).reachedLike(in.targetOf(in.now))
		in.outputs[len(in.outputs)-1].op = op
	}
}

// keepStaged places a query that an earlier change has staged.
func (in *insert) keepStaged() {
	s := plan.SwitchOf(in.staged.Node)
	if !in.facts.CaughtUp {
		in.keepWith(*in.staged, s)
		in.runOld()
		return
	}
	if i := s.ToClear(); s.Phase == plan.Clearing {
		s.Former = slices.Concat(s.Former[:i], s.Former[i+1:])
	}
	s.Phase = plan.Replacing
	if s.ToClear() >= 0 {
		s.Phase = plan.Clearing
	}
	in.keepWith(*in.staged, s)
}

// continueKeys completes the switch of a query that continues. Unless the sink keeps its rows, the query has inherited
// the state to compute them all.
func (in *insert) continueKeys(s *plan.Switch, keepsRows bool) {
	if !keepsRows {
		s.Phase = plan.Staging
		in.noteFormer(s)
		return
	}
	s.KeepsRows = true
	in.noteFormer(s)
	in.noteTarget()
	if s.ToClear() >= 0 {
		in.refuseUnlessForced("%s has another key, and the rows with the old one stay", in.now.Table)
	}
	s.Former = slices.DeleteFunc(s.Former, func(f plan.FormerKeys) bool { return f.As == nil })
	in.refuseUnlessForced("each key of %s keeps the row of the old query until a record changes it", in.now.Table)
}
