//! The kinds of differences between two clusters: how much each weighs, and its words.

/// What a difference means for a switch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Weight {
    /// Applications would fail or lose something, so the switch does not begin.
    Obstacle,
    /// It passes when the source is quiet, and the switch does not end before that.
    Lag,
    /// It stays, and the operator is told.
    Note,
}

/// The declaration of a kind.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The name in `differences.accept`.
    pub name: &'static str,
    /// Its weight, unless it is accepted.
    pub weight: Weight,
    /// The words before the list of differences.
    pub heading: &'static str,
    /// What the operator can do, if anything.
    pub remedy: &'static str,
}

macro_rules! kinds {
    ($($kind:ident, $name:literal, $weight:ident, $heading:literal, $remedy:literal;)+) => {
        /// A kind of difference.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Kind {
            $(#[doc = $heading] $kind,)+
        }

        impl Kind {
            /// All kinds.
            pub const ALL: &[Kind] = &[$(Kind::$kind,)+];

            /// Returns its declaration.
            #[must_use]
            pub fn row(self) -> Row {
                match self {
                    $(Kind::$kind => Row { name: $name, weight: Weight::$weight, heading: $heading, remedy: $remedy },)+
                }
            }
        }
    };
}

#[rustfmt::skip]
kinds! {
    HiddenTopics, "hidden-topics", Obstacle, "Topics may be left behind, because this list is incomplete", "Allow the login Describe on the topics, or narrow topics.include or topics.exclude.";
    HiddenGroups, "hidden-groups", Obstacle, "Groups may lose their offsets, because this list is incomplete", "Allow the login Describe on all groups, or name yours in groups.include.";
    Unread, "unread", Obstacle, "This cannot be read, so it may differ", "All brokers have to respond, and the login needs Describe and DescribeConfigs on each topic and group that is not excluded.";
    UnreadAccess, "unread-access", Obstacle, "These rules cannot be read", "Allow the login Describe and DescribeConfigs on the cluster, or set acls.exclude=.* and quotas.exclude=.* in the mirror's settings.";
    UnreadSchemas, "unread-schemas", Obstacle, "A registry cannot be read", "Check that every broker here reaches it, and the mirror's login for it.";
    MissingTopic, "missing-topic", Obstacle, "Topics of the source do not exist here", "Copy them, or add them to topics.exclude.";
    Recreated, "recreated", Obstacle, "The source has deleted these topics and created them again", "Their former records may exist only here. A stop keeps those, and a deletion here gives them up for the new ones.";
    Partitions, "partitions", Obstacle, "The number of partitions differs", "Delete the topic here, so that it is copied anew.";
    TopicSetting, "topic-setting", Obstacle, "Topic settings differ", "Set them here, or add them to topic.properties.exclude.";
    HangingTransaction, "hanging-transaction", Obstacle, "A transaction hangs on the source, and no switch can end while it is open", "End it there with `ottla transactions abort --topic TOPIC --partition N --start-offset OFFSET`.";
    SplitGroup, "split-group", Obstacle, "Groups have members in both clusters, which handle the same records", "Stop the members here until step 1 of the switch.";
    MissingGroupSetting, "missing-group-setting", Obstacle, "Settings of groups are missing here", "Set them with `ottla configs`, or add the groups to groups.exclude.";
    LockedOut, "locked-out", Obstacle, "Applications without ACLs would be locked out here", "Add ACLs for them and accept this, or set allow.everyone.if.no.acl.found=true here.";
    UnknownMembers, "unknown-members", Obstacle, "ACLs name groups, but the brokers here have neither ottla.groups.file nor ottla.groups.claim", "Give every broker here the source's members.";
    SchemaCheck, "schema-check", Obstacle, "Topics check schemas, and would refuse records here", "Name a registry with these schemas in confluent.schema.registry.url of every broker here, or copy them with schema.registry.url.";
    MissingAcl, "missing-acl", Obstacle, "ACLs of the source are missing here", "Add them here, remove them there, or add them to acls.exclude.";
    RevokedAcl, "revoked-acl", Obstacle, "ACLs that the source does not have would return with this failback", "Remove them here with `ottla acls --remove`, or add them to acls.exclude.";
    MissingQuota, "missing-quota", Obstacle, "Quotas of the source are missing here", "Set them here, remove them there, or add them to quotas.exclude.";
    MissingSchema, "missing-schema", Obstacle, "Schemas of the source are missing here", "Records with their ids cannot be decoded until they are imported.";
    SchemaId, "schema-id", Obstacle, "Versions have other ids here", "Save their texts. Delete a version here for good only if no record uses its id, or the source has the same text for it.";
    SchemaSetting, "schema-setting", Obstacle, "Settings of the registries differ", "Set them with PUT /config.";
    UnknownEnd, "unknown-end", Lag, "It is unknown where partitions end", "";
    End, "end", Lag, "Partitions end at other offsets here", "";
    OpenTransaction, "open-transaction", Lag, "Transactions are open on the source", "";
    GroupBehind, "group-behind", Lag, "These groups lack their latest offsets here", "";
    Unknown, "unknown", Note, "This is neither copied nor compared", "";
    LeftOutTopic, "left-out-topic", Note, "These topics of the source are left out", "--topics copies those whose whole name it has.";
    DeletedTopic, "deleted-topic", Note, "These topics were deleted here after their switch, and are not copied again", "`ottla cluster-mirrors --start` copies them anew.";
    ExtraTopic, "extra-topic", Note, "These topics exist only here", "";
    FewerReplicas, "fewer-replicas", Note, "These topics have fewer replicas here than on the source", "";
    UnknownSetting, "unknown-setting", Note, "These settings are not copied, because this cluster does not have them", "";
    LocalSetting, "local-setting", Note, "These settings are each cluster's own, and differ", "";
    GroupAhead, "group-ahead", Note, "These groups have read further here than on the source", "";
    ExtraOffsets, "extra-offsets", Note, "These groups have offsets only here, and go on from them", "If a group was deleted on the source, delete it here too.";
    GroupSetting, "group-setting", Note, "These settings of groups differ", "";
    OpenTarget, "open-target", Note, "Everyone may use resources without ACLs here, unlike on the source", "";
    ExtraAcl, "extra-acl", Note, "These ACLs exist only here", "";
    Quota, "quota", Note, "These quotas were set here, and differ from the source's", "";
    MissingUser, "missing-user", Note, "SCRAM passwords cannot be copied. Set them here with `ottla configs` for these users", "";
    ExtraUser, "extra-user", Note, "These users have a SCRAM password only here", "";
    UncopiedRegistry, "uncopied-registry", Note, "The source has a schema registry, which is not copied without schema.registry.url. Its topic is", "";
    SchemaText, "schema-text", Note, "These schema ids have another text here", "";
    ExtraSchema, "extra-schema", Note, "These versions are deleted or absent on the source, but exist here", "";
    ReadOnlySubject, "read-only-subject", Note, "These parts of the registry are read-only in only one cluster", "Set them with PUT /mode after the switch.";
}
