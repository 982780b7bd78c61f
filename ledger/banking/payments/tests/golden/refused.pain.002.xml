<?xml version="1.0" encoding="UTF-8"?>
<Document xmlns="urn:iso:std:iso:20022:tech:xsd:pain.002.001.10">
 <CstmrPmtStsRpt>
  <GrpHdr>
   <MsgId>20260302090000-591b639b2d3855ad</MsgId>
   <CreDtTm>2026-03-02T09:00:00Z</CreDtTm>
  </GrpHdr>
  <OrgnlGrpInfAndSts>
   <OrgnlMsgId>PAYMENTS-2026-03-02</OrgnlMsgId>
   <OrgnlMsgNmId>pain.001.001.09</OrgnlMsgNmId>
   <OrgnlCreDtTm>2026-03-02T08:00:00</OrgnlCreDtTm>
   <OrgnlNbOfTxs>6</OrgnlNbOfTxs>
   <OrgnlCtrlSum>13620.01</OrgnlCtrlSum>
   <GrpSts>RJCT</GrpSts>
   <StsRsnInf>
    <Rsn>
     <Cd>AM10</Cd>
    </Rsn>
    <AddtlInf>group header: CtrlSum says 1, the items come to 2 (AM10)</AddtlInf>
   </StsRsnInf>
  </OrgnlGrpInfAndSts>
 </CstmrPmtStsRpt>
</Document>
