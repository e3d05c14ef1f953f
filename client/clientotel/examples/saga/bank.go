package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// An httpBank is the base URL of a bank. It answers POST /charge of {"key","cents"} with {"ok":true}, {"ok":false} or
// {"retryAt":MILLISECONDS_SINCE_1970}, and POST /refund of {"key"} with {}. The key is the id of the payment's stream.
type httpBank string

type bankReply struct {
	OK      bool
	RetryAt int64
}

func (b httpBank) Charge(ctx context.Context, key string, cents int) (ok bool, retryAt time.Time, _ error) {
	reply, err := b.post(ctx, "/charge", map[string]any{"key": key, "cents": cents})
	if reply.RetryAt != 0 {
		retryAt = time.UnixMilli(reply.RetryAt)
	}
	return reply.OK, retryAt, err
}

func (b httpBank) Refund(ctx context.Context, key string) error {
	_, err := b.post(ctx, "/refund", map[string]any{"key": key})
	return err
}

func (b httpBank) post(ctx context.Context, path string, fields map[string]any) (reply bankReply, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	body, err := json.Marshal(fields)
	if err != nil {
		return reply, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, string(b)+path, bytes.NewReader(body))
	if err != nil {
		return reply, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return reply, fmt.Errorf("the bank has answered %s with %s", path, response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&reply)
	return reply, err
}
