package client

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"sierradb/client/internal/jsondata"
)

// The errors of codecs, handlers and their SQL may quote an event's data, and Forget reaches neither logs nor traces
// nor the reasons of parked events. So the client writes only the types and the codes of such errors.

// An ownError has a text of the client, which quotes no data. It keeps the text of its cause out of that.
type ownError struct {
	own   error // has the text, and is what errors.Is and errors.As find besides the cause
	cause error
}

func withCause(own, cause error) error { return &ownError{own, cause} }

func (e *ownError) Error() string        { return e.own.Error() }
func (e *ownError) Is(target error) bool { return errors.Is(e.own, target) }
func (e *ownError) As(target any) bool   { return errors.As(e.own, target) }
func (e *ownError) Unwrap() error        { return e.cause }

var ownSentinels = []error{ErrClosed, ErrCertificate, ErrReply, ErrGap, ErrPark, ErrLeaseLost}

// isOwn reports whether the text of an error comes from the client or from a node.
func isOwn(err error) bool {
	switch err.(type) {
	case *ownError, *Error, *VersionError, *MatchedError, *UnknownError, *LaterError, *connError, *notUpError:
		return !isNilPointer(err)
	}
	return slices.Contains(ownSentinels, err)
}

func isNilPointer(err error) bool {
	v := reflect.ValueOf(err)
	return v.Kind() == reflect.Pointer && v.IsNil()
}

// partsMax bounds a list of causes, which a program may have joined in a loop.
const partsMax = 10

// partsOf returns an error and its causes, up to those of the client. It leaves out what only adds a text or joins
// errors, since its type says nothing.
func partsOf(err error) (parts []error) {
	var visit func(error)
	visit = func(err error) {
		if err == nil || len(parts) == partsMax {
			return
		}
		var causes []error
		if !isOwn(err) && !isNilPointer(err) {
			causes = causesOf(err)
		}
		kind := fmt.Sprintf("%T", err)
		if len(causes) == 0 || !strings.HasPrefix(kind, "*fmt.") && !strings.HasPrefix(kind, "*errors.") {
			parts = append(parts, err)
		}
		for _, cause := range causes {
			visit(cause)
		}
	}
	visit(err)
	return parts
}

func causesOf(err error) []error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()
	}
	if cause := errors.Unwrap(err); cause != nil {
		return []error{cause}
	}
	return nil
}

// textWithoutData describes an error by the texts of the client, and by the types and codes of all else.
func textWithoutData(err error) string {
	var texts []string
	for _, part := range partsOf(err) {
		texts = append(texts, describePart(part))
	}
	return strings.Join(texts, ", caused by ")
}

func describePart(err error) string {
	if isOwn(err) || err == context.Canceled || err == context.DeadlineExceeded {
		return err.Error()
	}
	if isNilPointer(err) {
		return fmt.Sprintf("%T (nil)", err)
	}
	switch e := err.(type) {
	case *panicError:
		if cause, isError := e.value.(error); isError {
			return e.summary() + ", caused by " + textWithoutData(cause)
		}
		return e.summary()
	case interface{ SQLState() string }:
		return fmt.Sprintf("%T (SQLSTATE %s)", e, e.SQLState())
	case interface{ Code() int }: // of SQLite
		return fmt.Sprintf("%T (code %d)", e, e.Code())
	case syscall.Errno:
		return fmt.Sprintf("%T (%v)", e, e)
	}
	return fmt.Sprintf("%T", err)
}

// textForLog returns the text of an error for a log or a span.
func (c *Client) textForLog(err error) string {
	if c.o.LogErrorTexts {
		text := fmt.Sprint(err) // err.Error() may panic for nil
		for own, ok := errors.AsType[*ownError](err); ok && own.cause != nil; own, ok = errors.AsType[*ownError](own.cause) {
			text += fmt.Sprint("; the cause: ", own.cause)
		}
		return text
	}
	switch parts := partsOf(err); {
	case slices.ContainsFunc(parts, func(part error) bool { return !isOwn(part) }):
		return textWithoutData(err) + " (Options.LogErrorTexts adds the texts of errors)"
	case slices.ContainsFunc(parts, hidesCause):
		return textWithoutData(err) + " (Options.LogErrorTexts adds the text of the cause)"
	}
	return textWithoutData(err)
}

// hidesCause reports whether an error of the client has a cause that says more than its own text.
func hidesCause(err error) bool {
	own, ok := err.(*ownError)
	if !ok {
		return false
	}
	switch own.cause.(type) {
	case nil, *noCaseError, *jsondata.MissingError, *jsondata.VaryingError, *jsondata.ChangedError:
		return false
	}
	return true
}

// A spanError is an error with the text that a span may have.
type spanError struct {
	text string
	err  error
}

func (e *spanError) Error() string { return e.text }
func (e *spanError) Unwrap() error { return e.err }

// ErrorType returns the type of the original error. OpenTelemetry's conventions have the same method.
func (e *spanError) ErrorType() string { return fmt.Sprintf("%T", partsOf(e.err)[0]) }

func (c *Client) errorForSpan(err error) error {
	if err == nil {
		return nil
	}
	if text := c.textForLog(err); !isOwn(err) || text != err.Error() {
		return &spanError{text, err}
	}
	return err
}

// A panicError is the panic of a handler.
type panicError struct {
	value any
	place string
	stack string // without the arguments, which debug.Stack would print
}

// newPanicError must be called by the deferred function that has recovered the value.
func newPanicError(value any) *panicError {
	const ownFrames, framesMax = 3, 64
	callers := make([]uintptr, framesMax)
	frames := runtime.CallersFrames(callers[:runtime.Callers(ownFrames, callers)])
	e := &panicError{value: value}
	for hasMore := true; hasMore; {
		var frame runtime.Frame
		frame, hasMore = frames.Next()
		place := fmt.Sprint(frame.File, ":", frame.Line)
		isOfRuntime := strings.HasPrefix(frame.Function, "runtime.") || strings.HasPrefix(frame.Function, "internal/")
		if e.place == "" && !isOfRuntime {
			e.place = place
		}
		e.stack += frame.Function + "\n\t" + place + "\n"
	}
	return e
}

func (e *panicError) Error() string { return fmt.Sprint("panic: ", e.value) }

func (e *panicError) summary() string { return typeAt(fmt.Sprintf("panic(%T)", e.value), e.place) }
