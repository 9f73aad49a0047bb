package whitewater;

/** A node's role. Learners and pre-candidates are followers. */
public enum Role { FOLLOWER, CANDIDATE, LEADER }
