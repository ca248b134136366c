package stream

import (
	"fmt"
	"reflect"
	"slices"
	"time"
)

// A window with Lateness or early results emits a window's result several times, each time whole. An
// operator that adds up its input would count those rows again. One that takes a maximum, or keeps the
// newest result of each window, is correct. Only the job's functions know which they are, so Build
// tries them on a sample row, and refuses the graph only if a second copy changes their result.

// repeats describes an operator that may emit the result of a window more than once.
type repeats struct {
	window Window
	early  func() reflect.Value // returns an early result; nil if there are none
}

// repeatsOf returns nil for windows that emit each result once.
func repeatsOf(w Window, result any) *repeats {
	switch {
	case w.early != 0 || w.earlyRows != 0:
		return &repeats{w, func() reflect.Value {
			return sampleResult(result, true, sampleOf(reflect.TypeOf(result).In(1), true))
		}}
	case w.late > 0:
		return &repeats{window: w}
	}
	return nil
}

// repeatsLate returns an operator whose updates for late rows reach windows w through an input, or nil.
func repeatsLate(in input, w Window) *opSpec {
	seen := map[*opSpec]bool{}
	for ins := []input{in}; len(ins) > 0; ins = ins[1:] {
		for _, r := range ins[0].refs {
			switch o := r.op; {
			case seen[o] || r.port != 0:
			case o.repeats != nil && o.repeats.window.late > 0 && !w.closesWith(o.repeats.window):
				return o
			case slices.Contains([]string{"map", "filter", "flatmap"}, o.typ):
				seen[o], ins = true, append(ins, o.ins...)
			}
		}
	}
	return nil
}

// closesWith reports whether each window of w that takes a result of first closes when that result is
// first emitted. Updates are then late rows for w.
func (w Window) closesWith(first Window) bool {
	switch {
	case w.late != 0 || w.always || w.rows != 0 || w.gap != 0 || w.step != 0 || w.size != w.slide || first.gap != 0:
		return false
	case w.unit != 0 || first.unit != 0 || w.calendar != nil || first.calendar != nil:
		return w.kept() == first.kept()
	}
	return w.size > 0 && first.slide%w.size == 0 && (first.size+first.offset-w.offset)%w.size == 0
}

// checkRepeats refuses an aggregation in windows w that would count the results of an earlier window twice.
func checkRepeats(in input, w Window, add, result any) error {
	const cure = "compute those results with Aggregate, whose changes retract the previous result, and add up each row times its Sign"
	twice := func(row func() reflect.Value) bool { return countsTwice(row, add, result) }
	sample := func(flag bool) func() reflect.Value {
		return func() reflect.Value { return sampleOf(in.elem, flag) }
	}
	if o := repeatsLate(in, w); o != nil && twice(sample(false)) && twice(sample(true)) {
		return fmt.Errorf("it would count rows twice, because %q emits a window's whole result again for each late row: %s; or replace its Lateness with a longer lag at the source", o.name, cure)
	}
	for _, r := range in.refs { // an operator in between may drop the early results
		if p := r.op.repeats; p != nil && p.early != nil && r.port == 0 && twice(p.early) {
			return fmt.Errorf("it would count rows twice, because each early result of %q contains the earlier ones: %s; or Filter the early results out", r.op.name, cure)
		}
	}
	return nil
}

// countsTwice reports whether adding a row again changes the result. Functions that panic on the sample, or
// that are not deterministic, prove nothing.
func countsTwice(row func() reflect.Value, add, result any) (does bool) {
	defer func() { does = recover() == nil && does }()
	of := func(copies int) *any {
		acc := reflect.New(reflect.TypeOf(result).In(1))
		for range copies {
			reflect.ValueOf(add).Call([]reflect.Value{acc, row()})
		}
		return new(sampleResult(result, false, acc.Elem()).Interface())
	}
	return !same(of(1), of(2)) && same(of(1), of(1))
}

var sampleTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// sampleResult calls the result function of a window with a sample Pane.
func sampleResult(result any, early bool, acc reflect.Value) reflect.Value {
	pane := sampleOf(reflect.TypeOf(result).In(0), true)
	pane.FieldByName("End").Set(reflect.ValueOf(sampleTime.Add(time.Hour)))
	pane.FieldByName("Early").SetBool(early)
	return reflect.ValueOf(result).Call([]reflect.Value{pane, acc})[0]
}

// sampleOf returns a value whose exported numbers and strings are not zero, and whose booleans are flag.
func sampleOf(t reflect.Type, flag bool) reflect.Value {
	v := reflect.New(t).Elem()
	fillSample(v, flag, 4)
	return v
}

// fillSample follows pointers and slices to the given depth.
func fillSample(v reflect.Value, flag bool, depth int) {
	switch t := v.Type(); {
	case !v.CanSet() && t.Kind() != reflect.Struct, t == reflect.TypeFor[ChangeKind](), depth == 0:
	case t == reflect.TypeFor[time.Time]() && v.CanSet():
		v.Set(reflect.ValueOf(sampleTime))
	case t == reflect.TypeFor[Decimal]() && v.CanSet():
		v.Set(reflect.ValueOf(DecimalFromInt(1)))
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1)
	case t.Kind() == reflect.Bool:
		v.SetBool(flag)
	case t.Kind() == reflect.String:
		v.SetString("1")
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		fillSample(v.Elem(), flag, depth-1)
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		fillSample(v.Index(0), flag, depth-1)
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			fillSample(v.Field(i), flag, depth)
		}
	}
}
