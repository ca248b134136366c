package stream

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/stream/internal/kernel"
)

// This file has the two ways to keep an earlier layout of state out of an operator's code.

// A Conversion brings the keys of a ProcessKeyed into the layout that its processor knows. See ConvertKeys.
type Conversion struct {
	stored reflect.Type
	keys   kernel.Conversion
}

// ConvertKeys returns a KeyedSpec.Conversion. After a restore, convert is called for each stored key for which isOld
// holds, before the processor sees any row, timer or seed. It may use the operator's state handles, and must leave a
// key that is not old. Subtasks call both functions concurrently.
//
// layout numbers the resulting layout, from 1. Checkpoints record it, so only a restore of one with a lower number
// reads all keys.
//
// Stored is the type with which keys are stored. Its first field is the state that the processor gets, and any others
// have what earlier layouts stored.
func ConvertKeys[Stored any](layout int, isOld func(*Stored) bool, convert func(Scope, *Stored) error) Conversion {
	return Conversion{reflect.TypeFor[Stored](), kernel.Conversion{
		Layout: layout,
		IsOld:  func(p unsafe.Pointer) bool { return isOld((*Stored)(p)) },
		Key:    func(r *kernel.Run, p unsafe.Pointer) error { return convert(Context[struct{}]{r}, (*Stored)(p)) },
	}}
}

// addTo makes it a part of an operator, unless it is the zero Conversion.
func (c Conversion) addTo(of *kernel.BlockSpec) error {
	switch t := c.stored; {
	case t == nil:
		return nil
	case c.keys.Layout < 1:
		return fmt.Errorf("its conversion has the layout %d: number layouts from 1", c.keys.Layout)
	case t.Kind() != reflect.Struct || t.NumField() == 0 || t.Field(0).Type != of.State:
		return fmt.Errorf("its conversion stores keys as %v: make that a struct whose first field is a %v", t, of.State)
	}
	of.State, of.Conversion = c.stored, c.keys
	return nil
}

// OnLoad has each accumulator of a Windowed, or each stored key of a ProcessKeyed, passed to convert when it is read
// from the store. That suits an earlier layout which differs only within the value, because no restore has to read all
// keys. convert also gets values of the present layout, and subtasks call it concurrently.
func OnLoad[V any](convert func(*V)) Use {
	return loadUse{reflect.TypeFor[V](), func(p unsafe.Pointer) { convert((*V)(p)) }}
}

type loadUse struct {
	of      reflect.Type
	convert func(unsafe.Pointer)
}

func (loadUse) use(g *Graph, o *opSpec) {
	if !o.loads {
		g.fault("operator %q is given OnLoad, which is for Windowed and ProcessKeyed: drop it", o.name)
	}
}

// onLoad returns the function of an OnLoad among the uses of an operator that stores values of a type, or nil.
func (o *opSpec) onLoad(g *Graph, stored reflect.Type, uses []Use) (convert func(unsafe.Pointer)) {
	o.loads = true
	for _, u := range uses {
		l, ok := u.(loadUse)
		if !ok {
			continue
		}
		if l.of != stored || convert != nil {
			g.fault("operator %q is given OnLoad for a %v: give it only one, for a %v", o.name, l.of, stored)
		}
		convert = l.convert
	}
	return convert
}
