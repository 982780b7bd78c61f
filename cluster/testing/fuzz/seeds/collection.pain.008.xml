<?xml version="1.0" encoding="UTF-8"?>
<Document xmlns="urn:iso:std:iso:20022:tech:xsd:pain.008.001.08">
  <CstmrDrctDbtInitn>
    <GrpHdr>
      <MsgId>COLLECT-1</MsgId>
      <CreDtTm>2026-03-02T08:00:00</CreDtTm>
      <NbOfTxs>1</NbOfTxs>
      <InitgPty><Nm>Bank</Nm></InitgPty>
    </GrpHdr>
    <PmtInf>
      <PmtInfId>B-1</PmtInfId>
      <PmtMtd>DD</PmtMtd>
      <ReqdColltnDt>2026-03-02</ReqdColltnDt>
      <Cdtr><Nm>Bank</Nm></Cdtr>
      <CdtrAcct><Id><Othr><Id>9</Id></Othr></Id></CdtrAcct>
      <CdtrAgt><FinInstnId/></CdtrAgt>
      <DrctDbtTxInf>
        <PmtId><EndToEndId>a</EndToEndId></PmtId>
        <InstdAmt Ccy="CNY">10.50</InstdAmt>
        <DbtrAgt><FinInstnId/></DbtrAgt>
        <Dbtr><Nm>Anna</Nm></Dbtr>
        <DbtrAcct><Id><Othr><Id>77</Id></Othr></Id></DbtrAcct>
        <RmtInf><Strd><CdtrRefInf><Ref>501</Ref></CdtrRefInf></Strd></RmtInf>
      </DrctDbtTxInf>
    </PmtInf>
  </CstmrDrctDbtInitn>
</Document>
