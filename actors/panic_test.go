package actors

import (
	"strings"
	"testing"
)

// The place of a panic that people see first is in their own code, whoever called it and
// whatever it called.
func TestUserFrame(t *testing.T) {
	frame := func(call, file string) string { return call + "\n\t" + file + " +0x1d\n" }
	head := "goroutine 12 [running]:\n" + frame("runtime/debug.Stack()", "runtime/debug/stack.go:26") + frame("github.com/weirstream/weir/actors.panicError({0x1, 0x2})", "github.com/weirstream/weir/actors/panic.go:13") +
		frame("panic({0x9a?, 0xc0?})", "runtime/panic.go:860")
	engine := frame("github.com/weirstream/weir/stream/internal/kernel.(*actors[...]).Step(0xc0)", "github.com/weirstream/weir/stream/internal/kernel/actor.go:181")
	for _, tt := range []struct{ name, stack, want string }{
		{"own method", head + frame("example.com/shop.(*Cart).Receive(0xc000, {0x1, 0x2})", "example.com/shop/shop.go:31") + engine, "example.com/shop/shop.go:31 in example.com/shop.(*Cart).Receive"},
		{"in a library of Go", head + frame("runtime.panicIndex()", "runtime/panic.go:1") + frame("encoding/json.Unmarshal(...)", "encoding/json/decode.go:96") +
			frame("example.com/shop.parse(...)", "example.com/shop/parse.go:7") + engine, "example.com/shop/parse.go:7 in example.com/shop.parse"},
		{"an example", head + frame("github.com/weirstream/weir/examples/retail/baskets.Build(0x1)", "baskets.go:3"), "baskets.go:3 in github.com/weirstream/weir/examples/retail/baskets.Build"},
		{"in weir's folder", head + frame("github.com/weirstream/weir/myjob.Build(0x1)", "job.go:3"), "job.go:3 in github.com/weirstream/weir/myjob.Build"},
		{"the engine's own", head + engine + frame("github.com/asynkron/protoactor-go/actor.(*actorContext).Receive(0x1)", "actor_context.go:372"), ""},
		{"no panic", "goroutine 1 [running]:\n", ""},
	} {
		if got := userFrame(tt.stack); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
	err := func() (err error) {
		defer func() { err = panicError(recover(), `key "ann"`) }()
		panic("no such shop")
	}()
	if first, _, _ := strings.Cut(err.Error(), "\n"); !strings.HasPrefix(first, `panic: no such shop with key "ann"`) {
		t.Errorf("it says %s", first)
	}
}
