package coverage_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/sim/coverage"
)

// faultFacts are the functions and fields that say whether something was corrupted or lost.
var faultFacts = strings.Fields(`
	wasCorrupt WasCorrupt LogWasCorrupt IsCorrupt IsHurt IsBeyondRepair IsLost isHidden mayLack
	hadCorruptRange HadCorruptRange HadCorruptRanges HasCorruptRanges hasCorruptRangesFor corruptRangesFor CorruptRangeIn
	StrayIn strayBytes misreadPacked hasLost lostOwn orderLost wasLost hasLostPoint hasLostObject isInDoubt
	servesTransfer`)

// mayAskFaultFacts has the functions that use such a fact without an excuse in the same expression, by the reason why
// that exempts nothing.
var mayAskFaultFacts = map[string]string{
	"keeps a fact, or derives another one from it": `
		connectModel LoseFrom checkTick noteLost noteMisread noteCostly entriesLost injectStray takeDisk dropReplica
		restoreOlder resumeRecovered noteCompaction checkRecovered entryAt repairLater Review
		hasLostObject isHidden hasCorruptRangesFor corruptRangesFor HadCorruptRanges mayLack IsHurt IsCorrupt wasCorrupt`,
	"chooses a request, a fault or what the operator does": `
		drawSearchForLost corruptFrames MisplaceEntry repairByTool repairOnlyReplica removeIndexes`,
	"demands the report, the error or the repair that must follow corruption, and none without it": `
		checkCorruptionReport checkCorruptRanges checkUnreadable checkVote checkSkip checkDeletionError
		corruptionExplains faultExplains leaderHasCorruptRange corruptCompacted corruptUnread awaitRepaired
		readUntilRepaired`,
	"leaves the excuse to a later line, or to its only caller": `
		SkipsAfterLoss countCorrupt checkPull startRefused AwaitStart holdMayFail MayTakeStalePlace`,
}

// TestFaultFacts_GoThroughExcuses: a check that asks for a fault and then passes would be neither counted nor limited.
func TestFaultFacts_GoThroughExcuses(t *testing.T) {
	allowed := strings.Fields(strings.Join(slices.Collect(maps.Values(mayAskFaultFacts)), " "))
	needed := make(map[string]bool)
	eachFunction(t, func(name string, body *ast.BlockStmt) {
		for _, fact := range unexcusedFacts(body) {
			needed[name] = true
			if !slices.Contains(allowed, name) {
				t.Errorf("%s asks for %s: add `&& w.Excuse(...)`, or list it here if it loosens no check", name, fact)
			}
		}
	})
	for _, name := range allowed {
		if !needed[name] {
			t.Errorf("%s is listed, and asks for no fault without an excuse", name)
		}
	}
}

// unexcusedFacts returns the fault facts that a function uses outside of a conjunction which ends with an excuse.
func unexcusedFacts(body *ast.BlockStmt) (facts []string) {
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			call, isCall := n.Y.(*ast.CallExpr)
			return n.Op != token.LAND || !isCall || calledName(call) != "Excuse"
		case *ast.SelectorExpr:
			if slices.Contains(faultFacts, n.Sel.Name) {
				facts = append(facts, n.Sel.Name)
			}
		}
		return true
	})
	return facts
}

// knownWords are the words of replies that checks may look for, since programs or operators have to do so, too.
var knownWords = []string{
	"INVALIDARG STRICT:", // the client packages parse this and the next ones
	"WRONGVER current stream version is ", "current stream version is ", "MATCHED the event with sequence %d",
	"; it differs in: ",
	"# Store\r\n",   // a section of INFO
	", go on from ", // only this text has the position behind a corrupt event
}

// TestChecks_ReadNoProse: a check that knows a cause by its wording stops working when a message is improved.
func TestChecks_ReadNoProse(t *testing.T) {
	searches := strings.Fields("Contains HasPrefix HasSuffix Cut CutPrefix CutSuffix Index Sscanf MarkedSince")
	eachFunction(t, func(name string, body *ast.BlockStmt) {
		ast.Inspect(body, func(n ast.Node) bool {
			call, isCall := n.(*ast.CallExpr)
			if !isCall || !slices.Contains(searches, calledName(call)) {
				return true
			}
			for _, text := range phrasesIn(call) {
				isMark := slices.ContainsFunc(coverage.Marks(), func(m coverage.Mark) bool { return m.Name == text })
				if !isMark && !slices.Contains(knownWords, text) {
					t.Errorf("%s looks for %q: use the code of the reply, a fact or a marked state", name, text)
				}
			}
			return true
		})
	})
}

// phrasesIn returns the string literals of an expression that have several words.
func phrasesIn(e ast.Expr) (phrases []string) {
	ast.Inspect(e, func(n ast.Node) bool {
		if literal, is := n.(*ast.BasicLit); is && literal.Kind == token.STRING {
			text, _ := strconv.Unquote(literal.Value)
			if len(strings.Fields(text)) > 1 {
				phrases = append(phrases, text)
			}
		}
		return true
	})
	return phrases
}

func calledName(call *ast.CallExpr) string {
	if selector, is := call.Fun.(*ast.SelectorExpr); is {
		return selector.Sel.Name
	}
	return ""
}

// eachFunction visits the functions of the packages that have checks. A function literal outside of a function has the
// name of its file. The recorder only draws timelines.
func eachFunction(t *testing.T, visit func(name string, body *ast.BlockStmt)) {
	t.Helper()
	for _, pattern := range []string{"../*.go", "../internal/*/*.go", "../linear/*.go"} {
		paths, _ := filepath.Glob(pattern)
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") || strings.HasPrefix(filepath.Base(path), "recorder") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(file, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.FuncDecl:
					visit(n.Name.Name, n.Body)
				case *ast.FuncLit:
					visit(filepath.Base(path), n.Body)
				default:
					return true
				}
				return false
			})
		}
	}
}
