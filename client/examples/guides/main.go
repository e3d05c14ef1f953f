// Command guides runs the listings of docs/guides. Run it on an empty store, beside ca.crt and app.password:
//
//	guides rediss://db1:9090
package main

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
)

func connect(url string) (*client.Client, error) {
	password, err := os.ReadFile("app.password")
	if err != nil {
		return nil, err
	}
	authority, err := os.ReadFile("ca.crt")
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return client.New(client.Options{
		Addr:     url,
		User:     "app",
		Password: strings.TrimSpace(string(password)),
		TLS:      &tls.Config{RootCAs: roots},
	})
}

type order struct {
	Email string `json:"email"`
}

var (
	placed    = client.EventType[order]{Name: "Placed"}
	confirmed = client.EventType[order]{Name: "Confirmed"}
)

func follow(ctx context.Context, db *client.Client) error {
	_, err := db.Append(ctx, placed.New("order-1", order{"ada@example.com"}))
	if err != nil {
		return err
	}

	orders := client.All().Prefix("order-").UntilEnd()
	for e, err := range db.Follow(ctx, orders, client.Start) {
		if err != nil {
			return err
		}
		fmt.Println(e.Stream, e.Version, e.Name)
	}
	return nil
}

// sendMail stands for a mail service, which would drop a second mail with the same key.
func sendMail(address string, _ uuid.UUID) error {
	_, err := fmt.Println("mail to", address)
	return err
}

func work(ctx context.Context, db *client.Client) error {
	confirm := client.NewHandler(client.On(placed,
		func(ctx context.Context, job client.Job, e client.Typed[order]) error {
			if err := sendMail(e.Data.Email, job.IdempotencyKey()); err != nil {
				return err
			}
			_, err := db.Once(job).Commit(ctx, confirmed.New(e.Stream, e.Data))
			return err
		}))
	group := client.Group{Name: "mail", From: client.Beginning, Prefix: "order-", Events: confirm.Names()}
	if err := db.CreateGroup(ctx, group); err != nil {
		return err
	}
	return db.Work(ctx, client.Worker{Group: "mail", Handle: confirm.Handle, UntilEnd: true})
}

var (
	errFull  = errors.New("the course is full")
	errLimit = errors.New("three courses are the limit")
)

type seat struct {
	Course  string `json:"course"`
	Student string `json:"student"`
}

var joined = client.EventType[seat]{Name: "Joined", Tags: func(s seat) []string {
	return []string{"course:" + s.Course, "student:" + s.Student}
}}

func join(ctx context.Context, db *client.Client, wanted seat) error {
	decision := func(events []client.Event) ([]client.NewEvent, error) {
		inCourse, ofStudent := make(map[string]int), make(map[string]int)
		for _, e := range events {
			taken, err := joined.Read(e)
			if err != nil || taken == wanted {
				return nil, err
			}
			inCourse[taken.Course]++
			ofStudent[taken.Student]++
		}
		switch {
		case inCourse[wanted.Course] >= 2:
			return nil, errFull
		case ofStudent[wanted.Student] >= 3:
			return nil, errLimit
		}
		return []client.NewEvent{joined.New("{school}course-"+wanted.Course, wanted)}, nil
	}
	query := client.Query{Prefixes: []string{"{school}"}, Items: []client.QueryItem{
		{Tags: []string{"course:" + wanted.Course}},
		{Tags: []string{"student:" + wanted.Student}},
	}}
	_, _, err := db.Decide(ctx, "{school}", query, decision)
	return err
}

func joinPottery(ctx context.Context, db *client.Client) error {
	for _, student := range []string{"ann", "bob", "ann", "cy"} {
		switch err := join(ctx, db, seat{"pottery", student}); {
		case err == nil:
			fmt.Println(student, "has a seat")
		case errors.Is(err, errFull), errors.Is(err, errLimit):
			fmt.Println(student, "is refused:", err)
		default:
			return err
		}
	}
	return nil
}

func register(ctx context.Context, db *client.Client) error {
	registered := client.NewEvent{Stream: "customer-7", Name: "Registered", Payload: []byte(`{"name":"Alice"}`)}
	_, err := db.Append(ctx, registered)
	return err
}

func forget(ctx context.Context, db *client.Client) error {
	if _, err := db.Forget(ctx, client.StreamID{ID: "customer-7"}); err != nil {
		return err
	}

	for e, err := range db.ScanStream(ctx, "customer-7", client.ScanOptions{}) {
		if err != nil {
			return err
		}
		fmt.Println(e.Version, e.Name)
	}
	return nil
}

const secret = "a secret of the application"

func place(ctx context.Context, db *client.Client, request uuid.UUID, email string) (string, error) {
	stream := "order-" + request.String()
	content := hmac.New(sha256.New, []byte(secret))
	content.Write([]byte("POST /orders " + email))
	once := db.OnceForRequest(request).WithContent(content.Sum(nil))
	_, err := once.Commit(ctx, placed.New(stream, order{email}))
	return stream, err
}

func placeTwice(ctx context.Context, db *client.Client) error {
	request := uuid.New()
	if _, err := place(ctx, db, request, "bob@example.com"); err != nil {
		return err
	}
	stream, err := place(ctx, db, request, "bob@example.com")
	if err != nil {
		return err
	}
	for e, err := range db.ScanStream(ctx, stream, client.ScanOptions{}) {
		if err != nil {
			return err
		}
		fmt.Println(e.Version, e.Name)
	}
	return nil
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: guides URL")
	}
	db, err := connect(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	steps := []func(context.Context, *client.Client) error{follow, work, joinPottery, register, forget, placeTwice}
	for _, step := range steps {
		if err := step(context.Background(), db); err != nil {
			log.Fatal(err)
		}
	}
}
