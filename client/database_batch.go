package client

import (
	"cmp"
	"context"
	"database/sql"
	"io"
	"reflect"
	"strings"
)

// An sqlSend executes statements in order, in as few round trips as its driver allows, up to the first that fails.
type sqlSend func(context.Context, []sqlStatement) error

// sendOfPgx takes a transaction of pgx, or of a wrapper that may lack SendBatch.
func sendOfPgx[Tag pgxTag](tx pgxTx[Tag]) sqlSend {
	return func(ctx context.Context, statements []sqlStatement) error {
		if send := pgxBatchOf(reflect.ValueOf(tx)); send != nil {
			return send(ctx, statements)
		}
		return sendSingly(ctx, tx.Exec, statements)
	}
}

// sendOfSQL takes a transaction and its connection. database/sql has no batches, so it goes to the driver's own
// connection if that is one of pgx.
func sendOfSQL(conn *sql.Conn, tx *sql.Tx) sqlSend {
	return func(ctx context.Context, statements []sqlStatement) error {
		hasBatches := false
		var failure error
		// After a panic or ErrBadConn, Raw would wait for the end of the transaction, so neither may reach it.
		err := conn.Raw(func(ofDriver any) error {
			failure = withoutPanic(func() error {
				send := pgxBatchInTransaction(ofDriver)
				hasBatches = send != nil
				if !hasBatches {
					return nil
				}
				return send(ctx, statements)
			})
			return nil
		})
		if err = cmp.Or(err, failure); hasBatches || err != nil {
			return err
		}
		return sendSingly(ctx, tx.ExecContext, statements)
	}
}

func sendSingly[Result any](
	ctx context.Context, exec func(context.Context, string, ...any) (Result, error), statements []sqlStatement,
) error {
	for _, s := range statements {
		if _, err := exec(ctx, s.text, s.values...); err != nil {
			return err
		}
	}
	return nil
}

// pgxBatchInTransaction returns nil unless a driver's connection wraps one of pgx that is inside a transaction. A
// handler or the end of a context may have rolled that back, and the statements would then commit by themselves.
func pgxBatchInTransaction(ofDriver any) (send sqlSend) {
	for layer := range layersOf(ofDriver) {
		if send == nil {
			send = pgxBatchOf(layer)
		}
		if conn, ok := layer.Interface().(interface{ TxStatus() byte }); ok && conn.TxStatus() == 'T' {
			return send
		}
	}
	return nil
}

// pgxBatchOf returns what calls the method SendBatch of pgx, or nil if a value lacks it. Its argument is a *pgx.Batch,
// which only reflection can make without importing pgx.
func pgxBatchOf(v reflect.Value) sqlSend {
	sendBatch := v.MethodByName("SendBatch")
	if !sendBatch.IsValid() {
		return nil
	}
	t := sendBatch.Type()
	if t.NumIn() != 2 || t.In(0) != reflect.TypeFor[context.Context]() || t.In(1).Kind() != reflect.Pointer ||
		t.NumOut() != 1 || !t.Out(0).Implements(reflect.TypeFor[io.Closer]()) {
		return nil
	}
	queue, exists := t.In(1).MethodByName("Queue")
	if !exists || !queue.Type.IsVariadic() || queue.Type.NumIn() != 3 || queue.Type.In(1) != reflect.TypeFor[string]() ||
		queue.Type.In(2) != reflect.TypeFor[[]any]() {
		return nil
	}
	return func(ctx context.Context, statements []sqlStatement) error {
		batch := reflect.New(t.In(1).Elem())
		for i := range statements {
			s := &statements[i]
			// In the simple protocol, earlier versions of pgx append the next statement to a comment, and report no error.
			if strings.Contains(s.text, "--") {
				s.text += "\n"
			}
			queue.Func.CallSlice([]reflect.Value{batch, reflect.ValueOf(&s.text).Elem(), reflect.ValueOf(&s.values).Elem()})
		}
		results := sendBatch.Call([]reflect.Value{reflect.ValueOf(ctx), batch})[0]
		return results.Interface().(io.Closer).Close()
	}
}
