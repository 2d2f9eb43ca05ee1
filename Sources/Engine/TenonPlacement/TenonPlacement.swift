// # TenonPlacement
//
// ## Purpose
//
// TenonPlacement decides which nodes have the replicas of each tablet, and which replica leads.
// It also checks whether a policy is possible, and which losses a tablet survives.
//
//     directory: nodes, tablets, policies ─┐
//                                          ├─▶ Placement.steps ─┬─▶ new targets ─▶ directory
//     MoveHistory: recent moves ◀──────────┘                    └─▶ requests ─▶ tablet leaders
//
// The leader of the directory runs the planner. The planner only chooses *targets*: the log of each
// tablet decides which replicas are members (Rule C5).
//
// ## Inputs
//
// - `Placement`: all nodes, and all tablets with their members, targets and policies.
// - `MoveHistory`: the recent moves, which limit new moves.
// - `SplitRequest`: the request of a leader to split a tablet that has grown too large.
//
// ## Outputs
//
// - `Placement.Step`: new targets, and requests to the leaders of tablets.
// - `Placement.Obstacle`: the reason why a needed change does not begin or end (Rule R7).
// - `PolicyProblem`: the reason why the nodes cannot keep a policy.
// - `Loss`: the effect of losing a host, a datacenter or a city.
//
// ## Invariants
//
// - The same inputs give the same steps. The module has no clock, no randomness and no I/O.
// - Each change of voters has passed the `PlacementJudge` (Rule R6).
// - A new replica gets a number that its tablet has never used (Rule I3).
// - A voter on a leaving node stays until another node replaces the voter, unless enough other
//   voters remain.
// - New voters can satisfy the acknowledgement rule even after the loss of any voter (Rule C6).
// - The planner places at most one witness in a tablet, and never in its home (Rule C7).
// - Two voters share a host only if no other host can take one of them (Rule G4).
// - A node or a line with four copies gets no further one (`MoveLimits`). After five minutes, a
//   copy no longer counts. Only two replacements of dead voters may come on top.
// - A move for the policy always lowers the `LayoutCost`, so voters do not move back and forth.
//
// ## Where to read first
//
// - `Placement.swift`: the inputs and the steps. `steps` lists the phases of a round.
// - `PlacementJudge.swift`: the changes that may begin.
// - `Planner.swift`: the changes of voters, phase by phase.
// - `VoterLayout.swift`: how the planner compares sets of voters.
// - `Copysets.swift`: why a node has few peers.
// - `Survival.swift`: why a loss does or does not take entries away.
