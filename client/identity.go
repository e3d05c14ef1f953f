package client

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync"
)

// codeIdentity tells functions apart by their place in the source. Their addresses would not do, because the compiler
// copies a function literal when it inlines the function around it. Closures of one literal count as equal.
func codeIdentity(function any) string {
	f := runtime.FuncForPC(reflect.ValueOf(function).Pointer())
	if f == nil {
		return ""
	}
	if strings.HasSuffix(f.Name(), "-fm") { // a method value has no source
		return f.Name()
	}
	file, line := f.FileLine(f.Entry())
	return fmt.Sprint(file, ":", line)
}

var (
	evolverMethods = reflect.TypeFor[Event]().PkgPath() + ".Evolver["
	handlerMethods = reflect.TypeFor[Event]().PkgPath() + ".Handler."
)

// casesOfEvolve describes the Evolve of an aggregate. All evolvers share their code, so it has an evolver name its
// cases, in the error for an event without a name. Any other function has only its codeIdentity.
func casesOfEvolve[S any](evolve func(S, Event) (S, error)) caseSummary {
	identity := codeIdentity(evolve)
	if !strings.HasPrefix(identity, evolverMethods) {
		return caseSummary{identity: identity}
	}
	var state S
	_, err := evolve(state, Event{})
	noCase, _ := errors.AsType[*noCaseError](err)
	return noCase.table
}

// casesOfHandle describes a [Handler], and is zero for any other function.
func casesOfHandle(ctx context.Context, handle func(context.Context, Job) error) caseSummary {
	if !strings.HasPrefix(codeIdentity(handle), handlerMethods) {
		return caseSummary{}
	}
	noCase, _ := errors.AsType[*noCaseError](handle(ctx, Job{}))
	return noCase.table
}

const recentUsesMax = 1000

// recentUses notices that a key is used for two purposes, if few other keys are used in between.
type recentUses[K comparable] struct {
	mu       sync.Mutex
	purposes map[K]string
}

// first notes a use of a key, and returns the purpose of the first one.
func (r *recentUses[K]) first(key K, purpose string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if first, isKnown := r.purposes[key]; isKnown {
		return first
	}
	if r.purposes == nil || len(r.purposes) == recentUsesMax {
		r.purposes = make(map[K]string)
	}
	r.purposes[key] = purpose
	return purpose
}

// purposeOf returns that of the first use of a key, or "".
func (r *recentUses[K]) purposeOf(key K) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.purposes[key]
}
