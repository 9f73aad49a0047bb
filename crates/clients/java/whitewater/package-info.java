/**
 * The Java client for Whitewater's line protocol.
 *
 * <p>Extend {@link whitewater.Node}, and call {@code new Program("my-raft").run(MyNode::new)} from {@code main}.
 * Node IDs and log indexes start at 1, and times are in nanoseconds.
 * {@code whitewater schema program --format markdown} prints the protocol reference.
 */
package whitewater;
